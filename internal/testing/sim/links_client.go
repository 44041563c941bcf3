package sim

import (
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// linkedFile is a file that linksClient actors give names and versions. World.mu guards it.
type linkedFile struct {
	token  uint64        // of its first version
	newest time.Duration // when the latest overwrite began that is acknowledged
}

// linkedVersion is a version of a linkedFile, which may have been published.
type linkedVersion struct {
	file  *linkedFile
	spans []writtenSpan
	acked time.Duration // when it was acknowledged; 0: never
}

// overwritten reports whether the version was acknowledged before an overwrite began.
func (v *linkedVersion) overwritten(began time.Duration) bool { return v.acked != 0 && v.acked < began }

// linkName is a name that only its client changes. Any client links from it, and writes through it. When a change of it
// begins, it stops being sure for good; a new linkName describes the result. World.mu guards it.
type linkName struct {
	place
	client uint64
	file   *linkedFile
	sure   bool // the name exists, and belongs to the file
	gone   bool // the name certainly does not exist
}

// forgetfulClient returns a client that never learns of the links that it ends, like one that dies after each removal.
// The collector has to drop them.
func (w *World) forgetfulClient(name uint64) *actor {
	return w.filteredClient(name, func(m wire.Message) wire.Message {
		switch reply := m.(type) { // the trace and repeated requests keep the original
		case *wire.ShardReply:
			m = &wire.ShardReply{Error: reply.Error, Results: reply.Results, Time: reply.Time}
		case *wire.CdcReply:
			body, _ := reply.MarshalVT()
			reply = record[wire.CdcReply](body)
			reply.EndedLinks, reply.NewPlaces, m = nil, nil, reply
		}
		return m
	})
}

// linksClient links, overwrites, renames, replaces, removes and restores files that it shares with others.
func (c *actor) linksClient(changes int) {
	for range changes {
		if !c.think() {
			return
		}
		mine := c.w.sureNames(func(n *linkName) bool { return n.client == c.id })
		all := c.w.sureNames(func(*linkName) bool { return true })
		switch n := c.to(20); {
		case len(all) == 0 || n < 3:
			c.createLinkable()
		case len(mine) == 0 || n < 7:
			c.link(pick(c.stream, all), c.linkTarget(mine))
		case n < 9:
			c.overwrite(pick(c.stream, all))
		case n < 13:
			c.moveLink(pick(c.stream, mine), pick(c.stream, mine))
		case n < 14:
			c.replaceLink(pick(c.stream, mine))
		case n < 17:
			c.removeLink(pick(c.stream, mine))
		default:
			c.linkWhileRemoving(pick(c.stream, mine))
		}
		if all = c.w.sureNames(func(*linkName) bool { return true }); len(all) > 0 {
			c.checkLink(pick(c.stream, all))
		}
	}
}

func (w *World) sureNames(wanted func(*linkName) bool) []*linkName {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.links.names), func(n *linkName) bool { return !n.sure || !wanted(n) })
}

// beginChange is called before a request that may remove or replace names.
func (w *World) beginChange(names ...*linkName) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range names {
		n.sure = false
	}
}

// noteName records that the client's name belongs to a file.
func (c *actor) noteName(at place, f *linkedFile) *linkName {
	n := &linkName{place: at, client: c.id, file: f, sure: true}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	c.w.links.names = append(c.w.links.names, n)
	return n
}

// noteRemoval records the outcome of a request that removes a name.
func (c *actor) noteRemoval(n *linkName, what string, err error) {
	if c.failed(what, err, n) {
		return
	}
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	n.gone = true
}

// failed reports whether a change of names has failed. If it was refused, they are as before.
func (c *actor) failed(what string, err error, names ...*linkName) bool {
	if c.checkError(what, err); err != nil && eggs.KindOf(err) != eggs.Indeterminate {
		for _, n := range names {
			c.noteName(n.place, n.file)
		}
	}
	return err != nil
}

// noteVersion records a version before others can see it.
func (w *World) noteVersion(token uint64, f *linkedFile, spans []writtenSpan) *linkedVersion {
	w.mu.Lock()
	defer w.mu.Unlock()
	v := &linkedVersion{file: f, spans: spans}
	if token == f.token { // it precedes every overwrite
		v.acked = w.now()
	}
	w.links.versions[token] = v
	return v
}

// fileOf returns the file of a version, or nil.
func (w *World) fileOf(a *client.Attr) *linkedFile {
	w.mu.Lock()
	defer w.mu.Unlock()
	if v := w.links.versions[uint64(a.UID)]; v != nil {
		return v.file
	}
	return nil
}

// createLinkable writes a file. Most move to another shard, so that their first link needs the coordinator. Most
// get it at once, some in a race with their removal.
func (c *actor) createLinkable() {
	written := c.write()
	if written == nil || written.absent {
		return
	}
	f, at := &linkedFile{token: written.token}, written.at[0]
	c.w.noteVersion(f.token, f, written.spans)
	if to := c.placeOutside(at.dir.Shard()); c.to(3) > 0 {
		if c.failed("rename", c.Rename(c.w.ctx, at.dir, at.name, to.dir, to.name, true)) {
			return
		}
		at = to
	}
	switch n := c.noteName(at, f); c.to(4) {
	case 0:
		c.linkWhileRemoving(n)
	case 1, 2:
		c.link(n, c.newPlace())
	}
}

// placeOutside returns an unused name, in another shard if it finds one soon.
func (c *actor) placeOutside(shard eggs.ShardID) (at place) {
	for range 8 {
		if at = c.newPlace(); at.dir.Shard() != shard {
			break
		}
	}
	return at
}

// linkTarget returns a new name, or sometimes one that is taken.
func (c *actor) linkTarget(mine []*linkName) place {
	if len(mine) > 0 && c.to(6) == 0 {
		return pick(c.stream, mine).place
	}
	return c.strayPlace()
}

// link gives another name to the file that has a name by now. It does not look the target up first, as Client.Link
// does, so that the last step of the coordinator meets names that are taken.
func (c *actor) link(from *linkName, to place) {
	e, err := c.Lookup(c.w.ctx, from.dir, from.name)
	if err == nil && e.Anchor == 0 {
		e.Attr.Anchor, err = c.Anchor(c.w.ctx, from.dir, from.name, e.Attr)
	}
	if err == nil {
		err = c.AddLink(c.w.ctx, e.Attr, to.dir, to.name)
	}
	if eggs.KindOf(err) == eggs.Indeterminate {
		c.w.mu.Lock()
		c.w.links.late = append(c.w.links.late, to)
		c.w.mu.Unlock()
	}
	if !c.failed("link", err) {
		c.noteName(to, c.w.fileOf(e.Attr))
	}
}

// linkWhileRemoving removes a name, which may be the last one, at about the time at which it is linked.
func (c *actor) linkWhileRemoving(n *linkName) {
	delay, to := time.Duration(c.next()%uint64(30*time.Millisecond)), c.placeOutside(n.dir.Shard())
	var removal sync.WaitGroup
	removal.Go(func() {
		backoff.Sleep(c.w.ctx, delay)
		c.w.beginChange(n)
		c.noteRemoval(n, "unlink", c.Unlink(c.w.ctx, n.dir, n.name, 0))
	})
	c.link(n, to)
	removal.Wait()
}

// overwrite publishes a version through a name, if that is a link.
func (c *actor) overwrite(n *linkName) {
	e, err := c.Lookup(c.w.ctx, n.dir, n.name)
	if c.failed("lookup", err) || e.Anchor == 0 {
		return
	}
	token, f, began := c.token(), c.w.fileOf(e.Attr), c.w.now()
	v := c.w.noteVersion(token, f, inlineSpans(token))
	c.checkError("resize", c.ResizeLink(c.w.ctx, n.dir, n.name, e.Anchor, int64(sizeOf(v.spans))))
	_, err = c.create(e.Anchor, eggs.AnchorName, token, false)
	if c.noteCreate(token, err); !c.failed("overwrite", err) {
		c.w.mu.Lock()
		defer c.w.mu.Unlock()
		v.acked, f.newest = c.w.now(), max(f.newest, began)
	}
}

// moveLink renames a name to a new one or over another, or exchanges the two.
func (c *actor) moveLink(n, other *linkName) {
	names, to := []*linkName{n}, c.strayPlace()
	switch {
	case n != other && c.to(2) == 0:
		names, to = append(names, other), other.place
	case c.to(3) == 0:
		to.dir = n.dir
	}
	c.w.beginChange(names...)
	if len(names) == 2 && to.dir == n.dir && c.to(2) == 0 {
		if !c.failed("exchange", c.Exchange(c.w.ctx, n.dir, n.name, to.name), names...) {
			c.noteName(to, n.file)
			c.noteName(n.place, other.file)
		}
		return
	}
	err := c.Rename(c.w.ctx, n.dir, n.name, to.dir, to.name, false)
	if c.noteRemoval(n, "rename", err); !c.failed("rename", err, names[1:]...) {
		c.noteName(to, n.file)
	}
}

// replaceLink gives a name to a new file.
func (c *actor) replaceLink(n *linkName) {
	f := &linkedFile{token: c.token()}
	c.w.noteVersion(f.token, f, inlineSpans(f.token))
	c.w.beginChange(n)
	_, err := c.create(n.dir, n.name, f.token, false)
	if c.noteCreate(f.token, err); !c.failed("replace", err, n) {
		c.noteName(n.place, f)
	}
}

// removeLink removes a name. Sometimes it restores it as an independent file, which nobody uses any further.
func (c *actor) removeLink(n *linkName) {
	c.w.beginChange(n)
	err := c.Unlink(c.w.ctx, n.dir, n.name, 0)
	if c.noteRemoval(n, "unlink", err); err != nil || c.to(2) == 0 {
		return
	}
	versions, err := c.Versions(c.w.ctx, n.dir, n.name)
	i := slices.IndexFunc(versions, func(v client.Version) bool { return v.Anchor != 0 && v.Owned && v.To != 0 })
	to := c.newPlace().name
	if c.failed("versions", err) || i < 0 || c.failed("undelete", c.Undelete(c.w.ctx, n.dir, versions[i], to, false)) {
		return
	}
	e, err := c.Lookup(c.w.ctx, n.dir, to)
	if !c.failed("lookup", err) && (e.Anchor != 0 || e.Attr.Anchor != 0 || c.w.fileOf(e.Attr) == nil) {
		c.w.fault(57, "client %d: a restored link is not an independent copy: %+v", c.id, e.Attr)
	}
}

// checkLink looks a name up. Unless it changes meanwhile, it must show the latest version of its file (30), and count
// at least the names that have existed all the while (55).
func (c *actor) checkLink(n *linkName) {
	same := func(m *linkName) bool { return m.file == n.file }
	before := c.w.sureNames(same)
	c.w.mu.Lock()
	newest := n.file.newest
	c.w.mu.Unlock()
	e, err := c.Lookup(c.w.ctx, n.dir, n.name)
	names := c.w.sureNames(func(m *linkName) bool { return slices.Contains(before, m) })
	if k := eggs.KindOf(err); !slices.Contains(names, n) || c.w.over() || k == eggs.Timeout || k == eggs.Indeterminate {
		return
	}
	if err != nil || c.w.fileOf(e.Attr) != n.file {
		c.w.fault(30, "client %d: %v %q is not file %d: %+v, %v", c.id, n.dir, n.name, n.file.token, e.Attr, err)
		return
	}
	c.w.mu.Lock()
	stale := c.w.links.versions[uint64(e.Attr.UID)].overwritten(newest)
	c.w.mu.Unlock()
	switch {
	case stale:
		c.w.fault(30, "client %d: %v %q shows version %d, which is overwritten", c.id, n.dir, n.name, e.Attr.UID)
	case max(int(e.Attr.Links), 1) < len(names):
		c.w.fault(55, "client %d: %v %q counts %d links of %d", c.id, n.dir, n.name, e.Attr.Links, len(names))
	case e.Anchor != 0 && c.to(3) == 0:
		c.checkPastLink(n, e.Time)
	}
}

// hasSeveralVersions reports whether an overwrite of a file has begun. Only then can a version of it be collected.
func (w *World) hasSeveralVersions(f *linkedFile) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, v := range w.links.versions {
		if v.file == f {
			n++
		}
	}
	return n > 1
}

// checkPastLink checks that a snapshot shows a version of the file in place of a link, unless that is collected (57).
func (c *actor) checkPastLink(n *linkName, at eggs.Time) {
	answer, err := c.Query(c.w.ctx, &wire.ShardQuery{Shard: uint32(n.dir.Shard()), Query: &wire.ShardQuery_Lookup{
		Lookup: &wire.Lookup{Dir: uint64(n.dir), Name: n.name, At: int64(at)},
	}})
	e := answer.GetLookup()
	if c.failed("lookup of a past time", err) || e.GetTime() != int64(at) { // the edge is collected
		return
	}
	if isCollected := e.Past && eggs.InodeID(e.Target).Number() == 0; isCollected && c.w.hasSeveralVersions(n.file) {
		return
	}
	if e.Anchor != 0 || e.Attr.GetId() != e.Target || c.w.fileOf(&client.Attr{UID: e.Attr.Uid}) != n.file {
		c.w.fault(57, "client %d: %v %q was %v, which is no version of file %d", c.id, n.dir, n.name, e, n.file.token)
	}
}
