package vfs

import (
	"context"
	"maps"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spool"
)

// reopenTimeout is how long a draft waits for the OPEN that follows the ESTALE by which it was made. The kernel sends
// that OPEN at once, but a thread may be stopped between the two.
const reopenTimeout = 2 * time.Minute

// crowdTime is how long several callers of other pid namespaces count as a crowd after two were seen at once.
const crowdTime = 10 * time.Second

// lateTime is how long after the last replacement of a file an OPEN of another pid namespace counts as a second OPEN
// that comes late. Its draft was taken by another caller, who has published it already. A program that overwrites the
// file more often than that is taken for such a caller, and writes where readers see it.
const lateTime = 50 * time.Millisecond

// pendingKey is who opens what: a thread, or 0 for all threads of other pid namespaces, and the name.
type pendingKey struct {
	at  dentry
	pid uint32
}

// pendingOpen is a new version that waits for its first OPEN. The OPEN with O_TRUNC that began it was answered ESTALE.
//
// The kernel looks the name up again after the first ESTALE of an open(2), and gives up at the second. So what its
// second look-up finds must be there for its second OPEN, whatever others do to the name meanwhile. That is why nobody
// else sees this draft before.
type pendingOpen struct {
	d     *draft       // nil: the OPEN would not truncate
	stale eggs.InodeID // the node that was opened
	named bool         // it had the name then
	end   *time.Timer  // gives the draft up
	begun time.Time    // when the OPEN was answered
	crowd time.Time    // when several callers of other pid namespaces were seen at once
}

// awaited returns the draft that a look-up of this caller must find.
func (ds *drafts) awaited(c pendingKey) *draft {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	if w := ds.pendingOpens[c]; w != nil && w.d != nil && w.d.state.unpublished() && (c.pid != 0 || w.d.pending) {
		return w.d
	}
	return nil
}

// retryOpen returns Kind Stale, and remembers the OPEN until its caller comes back or reopenTimeout is over.
func (ds *drafts) retryOpen(c pendingKey, w *pendingOpen) error {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.dropPendingOpen(c)
	ds.pendingOpens[c], w.begun = w, time.Now()
	w.end = time.AfterFunc(reopenTimeout, func() {
		ds.mu.Lock()
		if ds.pendingOpens[c] == w {
			delete(ds.pendingOpens, c)
		}
		ds.mu.Unlock()
		if w.d != nil {
			w.d.abandon()
		}
	})
	return eggs.Stale
}

// dropPendingOpen forgets an OPEN. A draft that nobody has opened yet still has its time. mu is held.
func (ds *drafts) dropPendingOpen(c pendingKey) {
	if w := ds.pendingOpens[c]; w != nil {
		delete(ds.pendingOpens, c)
		if w.d == nil || !w.d.pending {
			w.end.Stop()
		}
	}
}

// returned notes that a caller came back with its second OPEN.
func (ds *drafts) returned(c pendingKey) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if c.pid != 0 {
		ds.dropPendingOpen(c)
	}
}

// isSecondOpen reports whether an OPEN of a finished file is a caller's second one, after which the kernel gives up,
// though not of the draft that was made for it. lost: the file did not have the name at the first OPEN.
//
// A caller whose thread is known has opened the file by /proc/PID/fd then, where no name is looked up.
func (ds *drafts) isSecondOpen(c pendingKey, node eggs.InodeID) (second, lost bool) {
	ds.mu.Lock()
	w := ds.pendingOpens[c]
	if w == nil || w.d != nil && c.pid == 0 {
		defer ds.mu.Unlock()
		return w != nil && w.crowded(), false
	}
	ds.dropPendingOpen(c)
	ds.mu.Unlock()
	if w.d == nil {
		return true, false
	}
	w.d.abandon()
	return w.stale == node, !w.named
}

// crowded reports whether several callers of other pid namespaces replace a file at once. It can't be known which of
// them is at its second OPEN, so each gets the file, as on a local disk. drafts.mu is held.
func (w *pendingOpen) crowded() bool {
	switch {
	case w.d.pending:
		return false
	case w.d.state.unpublished() && time.Since(w.begun) < crowdTime:
		w.crowd = time.Now()
		return true
	}
	return time.Since(w.crowd) < crowdTime || time.Since(w.begun) < lateTime
}

// replace starts the new version that an OPEN with O_TRUNC begins, under an id of its own, and answers ESTALE. The
// kernel then looks the name up again and finds that id. a is the file that has the name, or had it last.
func (f *FS) replace(by origin, at dentry, a *client.Attr, named bool) error {
	c, ds := pendingKey{at, by.PID}, f.drafts
	if by.PID == 0 {
		ds.mu.Lock()
		if other := ds.pendingOpens[c]; other != nil && other.d != nil && other.d.pending {
			other.crowd = time.Now()
			ds.mu.Unlock()
			return eggs.Stale
		}
		ds.mu.Unlock()
	}
	o := client.CreateOptions{Mode: withoutSetID(a.Mode), UID: a.UID, GID: a.GID}
	d, err := f.newDraft(f.ctx, at, o, draftOf{replaces: true, pending: true, replaced: a.ID, pid: by.PID})
	if err != nil {
		return err
	}
	d.io.Lock()
	d.change.attr = *a
	d.io.Unlock()
	d.meta.Lock()
	d.xattrs = maps.Clone(a.Xattrs)
	d.attr.Size, d.attr.Mtime = a.Size, a.Mtime // those of the old file, until the draft is opened
	d.meta.Unlock()
	return ds.retryOpen(c, &pendingOpen{d: d, stale: by.h.node, named: named})
}

// abandon ends a draft that nobody has opened.
func (d *draft) abandon() {
	d.io.Lock()
	defer d.io.Unlock()
	d.fs.drafts.mu.RLock()
	pending := d.pending
	d.fs.drafts.mu.RUnlock()
	if pending {
		d.endIfUnused()
	}
}

// firstOpen gives a draft that waits for its first OPEN to that OPEN.
func (d *draft) firstOpen(h *Handle) bool {
	d.io.Lock()
	ds := d.fs.drafts
	ds.mu.Lock()
	if !d.pending || ds.byNode[d.node] != d {
		ds.mu.Unlock()
		d.io.Unlock()
		return false
	}
	d.pending = false
	d.handles++
	ds.mu.Unlock()
	d.contentChanged()
	d.io.Unlock()
	h.publishes = true
	d.attach(h)
	return true
}

// reopen opens a finished file for writing under its own node, which all who have it open share. Two kinds of files are
// opened so. An empty one has no bytes that a reader could see change, and programs that lock an empty file need the
// same inode. One with content can be truncated to nothing, which begins its next version, and then be written. named:
// the file still has the name.
func (f *FS) reopen(by origin, at dentry, a *client.Attr, named bool) error {
	h, node, ds := by.h, by.h.node, f.drafts
	ds.mu.Lock()
	d := ds.byNode[node]
	for d != nil && d.state.unpublished() { // another OPEN was faster
		ds.mu.Unlock()
		if ok, err := d.join(by); ok {
			return err
		}
		ds.mu.Lock()
		d = ds.byNode[node]
	}
	if d == nil {
		opener := f.procs.ProcessOf(by.PID)
		d = &draft{
			fs: f, node: node, opener: opener, thread: by.PID, forksAtOpen: f.procs.Forks(),
			at: at, state: clean, linked: named, replaces: true, id: a.ID, writers: []uint32{opener},
		}
		d.body = spool.New(f.config.Limits)
		if a.Size > 0 {
			d.state, d.nodeIsFinished = finished, true
			d.body.SetBase(&lazyReader{fs: f, id: a.ID}, a.Size)
		}
		d.adoptAttr(a)
		ds.byNode[node] = d
		if named {
			ds.byDentry[at] = append(ds.byDentry[at], d)
		}
	}
	d.handles++
	ds.mu.Unlock()
	h.publishes = true
	if err := d.truncateAndAttach(by, h.truncates() && a.Size > 0); err != nil {
		return err
	}
	if a.Size > 0 {
		h.keepCache = false // the pages of the inode are the finished file's
		h.direct.Store(true)
	}
	return nil
}

// emptyNow makes an empty version of a finished file at once, since truncate(2) by name has no close to wait for.
func (f *FS) emptyNow(ctx context.Context, id eggs.InodeID, pid uint32) error {
	at, ok := f.names.get(id)
	if !ok {
		return eggs.E("fuse.truncate", eggs.ReadOnly, "")
	}
	e, err := f.client.Lookup(ctx, at.dir, at.name)
	switch {
	case err != nil:
		return err
	case e.Target != id || e.Attr == nil:
		return eggs.E("fuse.truncate", eggs.Stale, "")
	case e.Attr.Size == 0:
		return nil
	}
	o := client.CreateOptions{Mode: withoutSetID(e.Attr.Mode), UID: e.Attr.UID, GID: e.Attr.GID}
	d, err := f.newDraft(ctx, at, o, draftOf{replaces: true, pid: pid})
	if err != nil {
		return err
	}
	d.meta.Lock()
	d.xattrs = e.Attr.Xattrs
	d.meta.Unlock()
	h := &Handle{publishes: true, draft: d}
	defer d.release(h)
	d.io.Lock()
	defer d.io.Unlock()
	return d.publish()
}
