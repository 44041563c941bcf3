package vfs

import (
	"context"
	"maps"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// reopenTimeout is how long a new file waits for the OPEN that follows the ESTALE that started it. The kernel sends
// that OPEN at once, but a thread may be stopped between the two.
const reopenTimeout = 2 * time.Minute

// concurrentTime is how long several callers of other pid namespaces count as concurrent after two were seen at once.
const concurrentTime = 10 * time.Second

// lateTime is how long after the last replacement of a file an OPEN of another pid namespace counts as a second OPEN
// that comes late. Its file was taken by another caller, who has published it already. A program that overwrites the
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
// second lookup finds must be there for its second OPEN, whatever others do to the name meanwhile. That is why nobody
// else sees this file before then.
type pendingOpen struct {
	f       *file        // nil: the OPEN would not truncate
	stale   eggs.InodeID // the node that was opened
	via     pendingKey   // its key in pendingVias, if the file has hard links
	named   bool         // it had the name then
	end     *time.Timer  // abandons f
	begun   time.Time    // when the OPEN was answered
	overlap time.Time    // when several callers of other pid namespaces were seen at once
}

// awaited returns the file that a lookup of this caller must find.
func (t *inodeTable) awaited(c pendingKey) *file {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, w := range []*pendingOpen{t.pendingOpens[c], t.pendingVias[c]} {
		if w != nil && w.f != nil && w.f.state.unpublished() && (c.pid != 0 || w.f.pending) {
			return w.f
		}
	}
	return nil
}

// retryOpen returns Kind Stale, and remembers the OPEN until its caller comes back or reopenTimeout is over.
func (t *inodeTable) retryOpen(c pendingKey, w *pendingOpen) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dropPendingOpen(c)
	t.pendingOpens[c], w.begun = w, time.Now()
	if w.f != nil && c.at.inAnchor() { // the second lookup is of the via, which may be another file's name by then
		w.via = pendingKey{w.f.via, c.pid}
		t.pendingVias[w.via] = w
	}
	w.end = time.AfterFunc(reopenTimeout, func() {
		t.mu.Lock()
		if t.pendingOpens[c] == w {
			t.dropPendingOpen(c)
		}
		t.mu.Unlock()
		if w.f != nil {
			w.f.abandon()
		}
	})
	return eggs.Stale
}

// dropPendingOpen forgets an OPEN. A file that nobody has opened yet keeps its timer. mu is held.
func (t *inodeTable) dropPendingOpen(c pendingKey) {
	if w := t.pendingOpens[c]; w != nil {
		if delete(t.pendingOpens, c); t.pendingVias[w.via] == w {
			delete(t.pendingVias, w.via)
		}
		if w.f == nil || !w.f.pending {
			w.end.Stop()
		}
	}
}

// returned notes that a caller came back with its second OPEN.
func (t *inodeTable) returned(c pendingKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.pid != 0 {
		t.dropPendingOpen(c)
	}
}

// isSecondOpen reports whether an OPEN of a finished file is a caller's second one, after which the kernel gives up,
// though not of the file that was started for it. lost: the file did not have the name at the first OPEN.
//
// A caller whose thread is known has opened the file by /proc/PID/fd then, where no name is looked up.
func (t *inodeTable) isSecondOpen(c pendingKey, node eggs.InodeID) (second, lost bool) {
	t.mu.Lock()
	w := t.pendingOpens[c]
	if w == nil || w.f != nil && c.pid == 0 {
		defer t.mu.Unlock()
		return w != nil && w.isConcurrent(), false
	}
	t.dropPendingOpen(c)
	t.mu.Unlock()
	if w.f == nil {
		return true, false
	}
	w.f.abandon()
	return w.stale == node, !w.named
}

// isConcurrent reports whether several callers of other pid namespaces replace a file at once. It cannot be known which
// of them is at its second OPEN, so each gets the file, as on a local disk. inodeTable.mu is held.
func (w *pendingOpen) isConcurrent() bool {
	switch {
	case w.f.pending:
		return false
	case w.f.state.unpublished() && time.Since(w.begun) < concurrentTime:
		w.overlap = time.Now()
		return true
	}
	return time.Since(w.overlap) < concurrentTime || time.Since(w.begun) < lateTime
}

// replace starts the new version that an OPEN with O_TRUNC begins, under an id of its own, and answers ESTALE. The
// kernel then looks the name up again and finds that id. a is the file that has the name, or had it last.
func (fs *FS) replace(by origin, at dentry, a *client.Attr, named bool) error {
	c, t := pendingKey{at, by.PID}, fs.inodes
	if by.PID == 0 {
		t.mu.Lock()
		if other := t.pendingOpens[c]; other != nil && other.f != nil && other.f.pending {
			other.overlap = time.Now()
			t.mu.Unlock()
			return eggs.Stale
		}
		t.mu.Unlock()
	}
	f, err := fs.startReplacement(fs.ctx, by.Caller, binding{at: at, pending: true, replaced: a.ID}, a)
	if err != nil {
		return err
	}
	f.io.Lock()
	f.setBase(*a)
	f.idle = true
	f.io.Unlock()
	f.meta.Lock()
	f.attr.Size, f.attr.Mtime = a.Size, a.Mtime // those of the old file, until this one is opened
	f.meta.Unlock()
	return t.retryOpen(c, &pendingOpen{f: f, stale: by.h.node, named: named})
}

// startReplacement is startFile for a file that keeps the mode, owner and extended attributes of the one it replaces.
func (fs *FS) startReplacement(ctx context.Context, c Caller, b binding, old *client.Attr) (*file, error) {
	mode, o := c.modeAfterChange(old), versionOptions(old)
	o.Mode, b.replaces = o.Mode&mode, true
	f, err := fs.startFile(ctx, origin{Caller: c}, b, o)
	if err != nil {
		return nil, err
	}
	f.meta.Lock()
	defer f.meta.Unlock()
	f.attr.Mode, f.xattrs = mode, maps.Clone(old.Xattrs)
	return f, nil
}

// abandon ends a file that nobody has opened.
func (f *file) abandon() {
	f.io.Lock()
	defer f.io.Unlock()
	if f.info().pending {
		f.endIfUnused()
	}
}

// firstOpen gives a file that waits for its first OPEN to that OPEN.
func (f *file) firstOpen(h *Handle) bool {
	f.io.Lock()
	t := f.fs.inodes
	t.mu.Lock()
	if !f.pending || f.ended {
		t.mu.Unlock()
		f.io.Unlock()
		return false
	}
	f.pending = false
	f.handles++
	t.mu.Unlock()
	f.touch()
	f.io.Unlock()
	h.publishes = true
	f.attach(h)
	return true
}

// reopen opens a finished file for writing under its own node, which all who have it open share. Two kinds of files are
// opened so. An empty one has no bytes that a reader could see change, and programs that lock an empty file need the
// same inode. One with content can be truncated to nothing, which begins its next version, and then be written. named:
// the file still has the name.
func (fs *FS) reopen(by origin, at dentry, a *client.Attr, named bool) error {
	h, node, t := by.h, by.h.node, fs.inodes
	t.mu.Lock()
	f := t.fileLocked(node)
	for f != nil && f.state.unpublished() { // another OPEN was faster
		t.mu.Unlock()
		if ok, err := f.join(by); ok {
			return err
		}
		t.mu.Lock()
		f = t.fileLocked(node)
	}
	if f != nil {
		f.handles++
	} else {
		f = fs.newFile(node, binding{at: at, state: clean, linked: named, replaces: true, id: a.ID})
		f.setOpener(by.PID)
		f.user, f.creator = by.UID, userOf(by.Caller)
		if a.Size > 0 {
			f.state = finished
			f.body.SetBase(&lazyReader{fs: fs, id: a.ID, uid: f.user}, a.Size)
		}
		f.adoptAttr(a)
		t.insert(f)
	}
	if a.Size > 0 { // also if an earlier handle's RELEASE is still to come
		f.nodeIsFinished.Store(true)
	}
	t.mu.Unlock()
	h.publishes = true
	f.io.Lock()
	if a.Size > 0 && f.state == clean && f.unclosed == 0 {
		h.foundFinished = f.publishes + 1
	}
	err := f.leaseReopened(by, a.Size == 0)
	f.io.Unlock()
	if err != nil {
		f.release(h)
		return err
	}
	if err := f.truncateAndAttach(by, h.truncates() && a.Size > 0); err != nil {
		return err
	}
	if a.Size > 0 {
		h.keepCache = false // the pages of the inode are the finished file's
		h.direct.Store(true)
	}
	return nil
}

// truncateByName makes an empty version of a finished file at once, since truncate(2) by name has no close to wait for.
func (fs *FS) truncateByName(ctx context.Context, node, id eggs.InodeID, c Caller) error {
	at, ok := fs.nameOfVersion(node, id)
	if !ok {
		return eggs.E("fuse.truncate", eggs.ReadOnly, "")
	}
	e, at, err := fs.lookup(ctx, at)
	switch {
	case err != nil:
		return err
	case e.Target != id || e.Attr == nil:
		return eggs.E("fuse.truncate", eggs.Stale, "")
	case e.Attr.Size == 0:
		return nil
	}
	f, err := fs.startReplacement(ctx, c, binding{at: at, replaced: id}, e.Attr)
	if err != nil {
		return err
	}
	h := &Handle{publishes: true, file: f}
	defer f.release(h)
	f.io.Lock()
	defer f.io.Unlock()
	f.setBase(*e.Attr)
	if err = f.mode().commit(); err == nil && fs.config.FileTimeout > 0 {
		// As in dropStaleName, but not awaited: the caller has the kernel's lock of the file, and an unlink(2) may hold
		// that of the directory while it waits for it.
		go fs.kernel.InvalidateName(at.dir, at.name)
	}
	return err
}
