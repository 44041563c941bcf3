package vfs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// lateChangeTime is how long after the cluster answers again a request from before the outage may still be applied. A
// node drops a request when it notices that its connection has ended.
const lateChangeTime = time.Minute

var errUnsettled = errors.New("the outcome of an unlink or a rename of the name is unknown")

// nameChange is an unlink, a rename or an exchange.
type nameChange struct {
	from, to dentry // to is zero for an unlink
	exchange bool
	node     eggs.InodeID // what from led to before; 0: nothing
	answered time.Time    // when a lookup first showed that it was not applied
	// unanswered: the cluster has not answered since the last request about the change.
	unanswered bool
}

func (c *nameChange) concerns(names []dentry) bool {
	return slices.Contains(names, c.from) || c.to.name != "" && slices.Contains(names, c.to)
}

// unsettled are the changes of open files' names whose outcome is unknown. Before such a name is used again, a lookup
// finds out whether the open files have to follow. Otherwise a close would bring a removed name back.
type unsettled struct {
	fs    *FS
	count atomic.Int32 // len(list), for a check without the lock
	mu    sync.Mutex   // locked after file.io, and before inodeTable.mu
	list  []*nameChange
}

// commit sends a change, and remembers it if its outcome is unknown. The io of files may be held.
func (u *unsettled) commit(c nameChange, send func() error) (err error) {
	t := u.fs.inodes
	isOpen := c.from != c.to && t.isOpenAt(c.from, c.to)
	if isOpen {
		if c.node, err = u.nodeAt(u.fs.ctx, c.from); err != nil {
			return err
		}
	}
	err = send()
	u.mu.Lock()
	defer u.mu.Unlock()
	if err == nil { // it supersedes earlier changes of its names
		u.remove(func(x *nameChange) bool { return x.concerns([]dentry{c.from, c.to}) || !t.isOpenAt(x.from, x.to) })
	} else if isOpen && eggs.KindOf(err) == eggs.Indeterminate {
		c.unanswered = true
		u.list = append(u.list, &c)
		u.count.Add(1)
	}
	return err
}

// nodeAt returns what a name leads to, or 0.
func (u *unsettled) nodeAt(ctx context.Context, at dentry) (eggs.InodeID, error) {
	e, err := u.fs.entryAt(ctx, at)
	if err != nil || e.Attr == nil {
		return e.Target, err
	}
	return nodeOf(e.Attr), nil
}

// concerning lists the changes of some names.
func (u *unsettled) concerning(names []dentry) (list []*nameChange) {
	if u.count.Load() == 0 {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, c := range u.list {
		if c.concerns(names) {
			list = append(list, c)
		}
	}
	return list
}

// settleFile is settle for the name of an open file, which may be nil. After a timeout, checkAnswered refuses to
// publish it.
func (u *unsettled) settleFile(f *file) {
	if f != nil && u.count.Load() > 0 {
		_ = u.settle(u.fs.ctx, f.info().at)
	}
}

// checkAnswered fails if a name may have been removed or renamed, and the last attempt to find out has timed out.
func (u *unsettled) checkAnswered(at dentry) error {
	for _, c := range u.concerning([]dentry{at}) {
		u.mu.Lock()
		unanswered := c.unanswered
		u.mu.Unlock()
		if unanswered {
			return &eggs.Error{Op: "fuse.publish", Inode: at.dir, Name: at.name, Kind: eggs.Timeout, Err: errUnsettled}
		}
	}
	return nil
}

// settle has open files follow those changes of some names that were applied. After an error the names must not be
// used: a file that got one of them would follow an earlier change. No file's io may be held.
func (u *unsettled) settle(ctx context.Context, names ...dentry) error {
	for _, c := range u.concerning(names) {
		at := c.to
		if at.name == "" {
			at = c.from
		}
		switch node, err := u.nodeAt(ctx, at); {
		case err != nil:
			u.mu.Lock()
			c.unanswered = c.unanswered || isOutage(err)
			u.mu.Unlock()
			return err
		case at == c.to:
			u.conclude(c, node == c.node && node != 0)
		case node == 0 || node == c.node:
			u.conclude(c, node == 0)
		default: // another file has the name, and its removal would not be this unlink
			u.mu.Lock()
			u.remove(c.is)
			u.mu.Unlock()
		}
	}
	return nil
}

// conclude applies a change to the open files, or forgets it once it cannot be applied any more.
func (u *unsettled) conclude(c *nameChange, applied bool) {
	t := u.fs.inodes
	var locked, renamed lockedFiles
	if applied {
		locked = lockInOrder(append(t.filesAt(c.from), t.filesAt(c.to)...))
		defer locked.unlock()
		defer func() { renamed.moveRegistrations(c.from, c.to) }() // without mu, since it waits for the cluster
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if c.unanswered = false; c.answered.IsZero() {
		c.answered = time.Now()
	}
	if !applied && time.Since(c.answered) > lateChangeTime {
		u.remove(c.is)
	}
	if !applied || !slices.Contains(u.list, c) {
		return
	}
	u.remove(func(x *nameChange) bool { return x.concerns([]dentry{c.from, c.to}) }) // a repetition, too
	switch f := t.file(c.node); {
	case c.to.name == "":
		t.unlinked(c.from)
	case f != nil && f.info().at == c.to: // a changeable file has found its new name itself
	case c.exchange:
		t.exchanged(c.from, c.to)
	default:
		t.renamed(c.from, c.to, locked)
		renamed = locked
	}
}

// remove forgets the changes that match. mu is held.
func (u *unsettled) remove(match func(*nameChange) bool) {
	u.list = slices.DeleteFunc(u.list, match)
	u.count.Store(int32(len(u.list)))
}

func (c *nameChange) is(other *nameChange) bool { return c == other }

// isOpenAt reports whether a file is open by one of two names.
func (t *inodeTable) isOpenAt(a, b dentry) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.files[a])+len(t.files[b]) > 0 || t.openNames[a] != nil || t.openNames[b] != nil
}
