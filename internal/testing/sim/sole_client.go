package sim

import (
	"fmt"
	"maps"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/lease"
	"eggsfs/jepsen/check"
)

// soleClient is the only writer of a directory, so its changes use write-behind. Another client reads the directory
// occasionally, and must see all of them.
func (c *actor) soleClient(other *actor, turns int) {
	token := c.token()
	dir, err := c.Mkdir(c.w.ctx, eggs.Root, fmt.Sprint("sole", c.id), client.CreateOptions{UID: uint32(token)})
	c.noteCreate(token, err)
	c.checkError("mkdir", err)
	if err != nil {
		return
	}
	names := map[string]uint64{}
	for turn := range turns {
		if !c.think() {
			return
		}
		ok := false
		switch n := c.to(5); {
		case c.w.seed.hasSnapshots() && (n == 2 || turn == 0): // at first the snapshotter is likely to be idle
			ok = c.isInSnapshot(dir.ID, other)
		case n == 0:
			ok = c.isOvertaken(dir.ID, other)
		case n == 1:
			ok = c.setsAttributes(dir.ID, other)
		case c.w.seed.hasSnapshots(): // changesNames would not expect the files that isInSnapshot leaves
			ok = true
		case n == 2:
			ok = c.removesTree(dir.ID, other)
		default:
			ok = c.changesNames(dir.ID, other, names)
		}
		if !ok {
			return
		}
	}
}

// changesNames makes, removes and renames files. names has the token of each. It reports false when an outcome is
// unknown.
func (c *actor) changesNames(dir eggs.InodeID, other *actor, names map[string]uint64) bool {
	for range 1 + c.to(8) {
		name, to := pick(c.stream, check.Names), pick(c.stream, check.Names)
		var err error
		switch token := c.token(); {
		case c.to(3) > 0:
			if err = c.writeFile(dir, name, token); err == nil {
				names[name] = token
			}
		case names[name] == 0 || name == to:
		case c.to(2) == 0:
			if err = c.Unlink(c.w.ctx, dir, name, 0); err == nil {
				delete(names, name)
			}
		default:
			if err = c.Rename(c.w.ctx, dir, name, dir, to, false); err == nil {
				names[to] = names[name]
				delete(names, name)
			}
		}
		if err != nil && c.reportsExpiry(err) {
			return false
		}
		c.checkError("change a name", err)
		if k := eggs.KindOf(err); k == eggs.NotExist || k == eggs.Exist {
			c.w.fault(35, "client %d has %v in a directory, and was answered: %v", c.id, names, err)
		}
		if err != nil {
			return false
		}
	}
	c.deposeLeader(dir)
	seen, began := map[string]uint64{}, c.w.now()
	entries, _, _, err := other.ReadDir(c.w.ctx, dir, 0, 100, true)
	other.checkError("list", err)
	for _, e := range entries {
		if e.Attr != nil {
			seen[e.Name] = uint64(e.Attr.UID)
		}
	}
	if err == nil && !maps.Equal(seen, names) {
		// Others wait no longer than MaxFlush for a client whose leaders keep failing.
		if c.w.now()-began < lease.MaxFlush && !c.reportsExpiry(nil) {
			c.w.fault(35, "client %d has made %v in a directory, and another one sees %v", c.id, names, seen)
		}
		return false
	}
	return true
}

// reportsExpiry reports whether pending files were lost for the only reason allowed: a leader's clock was hours ahead,
// which ended the session that their ids belong to. The client must report the loss, by err or by the next Sync.
func (c *actor) reportsExpiry(err error) bool {
	c.w.mu.Lock()
	expired := c.w.clockLeaps && c.w.expired[c.id]
	c.w.mu.Unlock()
	return expired && (eggs.KindOf(err) == eggs.IO || eggs.KindOf(c.Sync(c.w.ctx)) == eggs.IO)
}

// removesTree fills a new directory and removes it as rm -r does, so that the rmdir finds changes pending. It reports
// false when an outcome is unknown.
func (c *actor) removesTree(dir eggs.InodeID, other *actor) bool {
	ctx, token := c.w.ctx, c.token()
	sub, err := c.Mkdir(ctx, dir, "tree", client.CreateOptions{UID: uint32(token)})
	c.noteCreate(token, err)
	names := check.Names[:1+c.to(len(check.Names))]
	for _, name := range names {
		if err == nil {
			err = c.writeFile(sub.ID, name, c.token())
		}
	}
	if err == nil && c.to(2) == 0 {
		err = c.Sync(ctx)
	}
	if err == nil && c.to(2) == 0 {
		if err = c.Rmdir(ctx, dir, "tree"); err == nil {
			if !c.reportsExpiry(nil) {
				c.w.fault(35, "client %d has removed a directory in which it had created %v", c.id, names)
			}
			return false
		}
		if eggs.KindOf(err) == eggs.NotEmpty {
			err = nil
		}
	}
	for _, name := range names {
		if err == nil {
			err = c.Unlink(ctx, sub.ID, name, 0)
		}
	}
	if err == nil {
		c.deposeLeader(sub.ID)
		err = c.Rmdir(ctx, dir, "tree")
	}
	if err != nil && c.reportsExpiry(err) {
		return false
	}
	c.checkError("remove a tree", err)
	if k := eggs.KindOf(err); k == eggs.NotEmpty || k == eggs.NotExist || k == eggs.Exist {
		c.w.fault(35, "client %d removes its own tree, and was answered: %v", c.id, err)
	}
	if err != nil {
		return false
	}
	cached, err := c.Stat(ctx, dir)
	seen, otherErr := other.Stat(ctx, dir)
	if err == nil && otherErr == nil && cached.Mtime != seen.Mtime {
		c.w.fault(35, "client %d: after an rmdir the parent has mtime %d, and for another %d", c.id, cached.Mtime,
			seen.Mtime)
	}
	return true
}

// writeFile makes a small file as programs do.
func (c *actor) writeFile(dir eggs.InodeID, name string, token uint64) error {
	w, err := c.Create(c.w.ctx, dir, name, client.CreateOptions{UID: uint32(token)})
	if err == nil {
		_, err = w.Write(contentOf(token))
	}
	if err == nil {
		_, err = w.Close(c.w.ctx)
	}
	c.noteCreate(token, err)
	return err
}

// deposeLeader gives the shard of a directory a new leader, occasionally.
func (c *actor) deposeLeader(dir eggs.InodeID) {
	if !c.w.faultsOn() || c.to(4) > 0 {
		return
	}
	backoff.Sleep(c.w.ctx, c.w.seed.between(0, spread, 'D', c.next())) // nothing else happens at that instant
	g := c.w.group(dir.Shard().Group())
	g.mu.Lock()
	defer g.mu.Unlock()
	g.endLeadership(0, c.w.seed.between(0, time.Millisecond, 'D', c.next()))
}

// setsAttributes sets attributes one after the other, which may be sent as one change. Their shard may get a new leader
// before. It reports false when an outcome is unknown.
func (c *actor) setsAttributes(dir eggs.InodeID, other *actor) bool {
	mode, mtime := uint32(c.to(0o1000)), eggs.Time(1+c.to(1000))
	for _, s := range []client.SetAttr{{Mode: &mode}, {Mtime: &mtime}} {
		_, err := c.SetAttr(c.w.ctx, dir, s)
		c.checkError("set attributes", err)
		if err != nil {
			return false // it may come later
		}
	}
	c.deposeLeader(dir)
	a, err := other.Stat(c.w.ctx, dir)
	other.checkError("stat", err)
	if err == nil && (a.Mode&0o777 != mode || a.Mtime != mtime) {
		c.w.fault(35, "client %d: the directory has mode %o and time %d, and was given %o and %d", c.id, a.Mode,
			a.Mtime, mode, mtime)
	}
	return true
}

// isOvertaken stops the process of this client while the other one removes a file. Then it removes the file as well,
// which must fail. It reports false when an outcome is unknown.
func (c *actor) isOvertaken(dir eggs.InodeID, other *actor) bool {
	const name = "overtaken"
	token := c.token()
	_, err := c.create(dir, name, token, false)
	if c.noteCreate(token, err); err != nil {
		return false
	}
	if _, err := c.Lookup(c.w.ctx, dir, name); err != nil {
		return false
	}
	if err := c.Sync(c.w.ctx); err != nil { // what it has answered would be lost
		return false
	}
	resume := c.w.stop(c.id)
	err = other.Unlink(c.w.ctx, dir, name, 0)
	resume()
	if err != nil {
		return false
	}
	if err := c.Unlink(c.w.ctx, dir, name, 0); err == nil {
		c.w.fault(35, "client %d has removed a file that was gone when its process went on", c.id)
	}
	return true
}
