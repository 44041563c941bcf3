package vfs

import (
	"cmp"
	"context"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/pagecache"
)

// openChangeable opens a file of a directory whose files may change. All its handles on this mount share one file,
// whether they write or not, as they share the kernel's pages.
func (fs *FS) openChangeable(ctx context.Context, at dentry, by requester) error {
	h, truncates := by.h, by.h.truncates()
	if node := fs.nodes.Of(h.node); !by.lastTry && (by.Backed || nodes.IsTwin(node) && node != h.node) {
		return eggs.Stale // it was write-once, and its programs share a twin
	}
	f, err := fs.share(ctx, h, at, by.Caller)
	if err != nil {
		return err
	}
	f.addGuest(by)
	if err = f.mayOpen(ctx, h, truncates); err == nil && h.mayMap() && !truncates {
		err = f.leaseForReading(ctx, by)
	}
	f.settle(pagecache.Open)
	if err == nil && truncates {
		err = f.empty(ctx, by)
	}
	if err != nil {
		f.release(h)
		return err
	}
	if h.mayMap() {
		f.writers.AddMapper(by.PID)
	}
	f.attach(h)
	return nil
}

// share counts a handle of a changeable file in its shared state, which it creates if necessary and refreshes.
// After Kind Stale the kernel looks the name up again.
func (fs *FS) share(ctx context.Context, h *Handle, at dentry, c Caller) (*file, error) {
	f := fs.inodes.retain(h.node)
	if f == nil {
		first := fs.inodes.firstOf(h.node)
		a, err := fs.lookupVersion(ctx, at, first)
		if err != nil {
			return nil, err
		}
		if a == nil { // it has lost the name since the kernel's lookup
			last, err := fs.client.Stat(ctx, fs.inodes.versionOf(h.node))
			if err != nil || last.Transient || nodeOf(&last) != first {
				return nil, eggs.Stale
			}
			a = &last
		}
		f = fs.beginShared(h, at, a, c.PID)
	}
	err := f.catchUpToOpen(ctx) // also a new one: another one may have come and gone since the lookup
	if err == nil && !h.publishes {
		err = f.catchUpToLines(ctx, c.UID)
	}
	if err == nil && (h.publishes || fs.config.FileTimeout > 0) {
		var behind bool
		if behind, err = f.checkName(h, at, c.lastTry); behind {
			err = f.catchUpToOpen(ctx)
		}
	}
	if err != nil {
		f.release(h)
		return nil, err
	}
	return f, nil
}

// checkName returns Kind Stale if the kernel has found a node by a name that it has lost: the file was moved to another
// directory, its readers keep an old version, or the kernel caches names. It accepts a caller's second try, after which
// the kernel gives up. It counts an accepted writer at once, so that the node keeps the name. behind: that writer has
// an old version.
func (f *file) checkName(h *Handle, at dentry, lastTry bool) (behind bool, err error) {
	f.io.Lock()
	defer f.io.Unlock()
	t, s := f.fs.inodes, f.info()
	behind = f.isChangeable() && f.isBehind()
	stale := behind || f.first != 0 && t.nodes.Of(f.first) != f.node
	if h.publishes {
		stale = stale || s.Standing == claim.MovedAway || s.at.dir != at.dir ||
			f.fs.config.FileTimeout > 0 && (s.Standing == claim.Removed || s.at != at)
	}
	if stale && !lastTry {
		return false, eggs.Stale
	}
	f.countOpen(h)
	return behind && h.publishes, nil
}

// beginShared opens a changeable file at a version, with one handle.
func (fs *FS) beginShared(h *Handle, at dentry, version *client.Attr, pid uint32) *file {
	first := fs.inodes.firstOf(h.node)
	f := fs.newFile(h.node, binding{at: at, state: clean, first: first, id: version.ID}, claim.State{Taken: true})
	f.rules.changeable.Store(true)
	f.user, f.changedBy.UID = h.uid, h.uid
	if h.publishes {
		f.writers.SetOpener(pid)
	}
	a := *version
	f.adoptAttr(&a)
	t := fs.inodes
	t.mu.Lock()
	defer t.mu.Unlock()
	if other := t.fileLocked(h.node); other != nil { // another open was faster
		other.handles++
		return other
	}
	reader := fs.openReader(f.id, f.user)
	reader.node = f.node
	f.body.SetBase(reader, a.Size)
	t.insert(f)
	if cmp.Or(f.inode.version, nodes.Base(f.node)) != f.id {
		f.pages.Outdated()
	}
	return f
}

// mayOpen refuses to change a file whose directory has become write-once since it was first opened.
func (f *file) mayOpen(ctx context.Context, h *Handle, truncates bool) error {
	f.io.Lock()
	defer f.io.Unlock()
	if !h.mayWrite() || truncates || f.state.unpublished() || f.body.Size() == 0 || f.isSyncedAndOpen(h) {
		return nil
	}
	if may, err := f.fs.mayChangeNow(ctx, f.info().at.dir); !may {
		if err != nil {
			return err
		}
		return f.fs.refuseChange("fuse.open", Caller{PID: h.opener}, f.info().at, "the file is finished")
	}
	return nil
}

// empty truncates a file to nothing. One that is empty gets another time only.
func (f *file) empty(ctx context.Context, by requester) error {
	f.io.Lock()
	err := f.authorize(ctx, access{kind: accessResize, by: by})
	nothing := f.body.Size() == 0 && !f.state.unpublished()
	f.io.Unlock()
	if err != nil {
		return err
	}
	if !nothing {
		if err := f.truncate(by, 0); err != nil {
			return err
		}
		return publishTruncation(f, by.h)
	}
	s := client.SetAttr{MtimeNow: true}
	if by.ClearSetID {
		if err := f.fs.dropSetID(by.Caller, &s, f.node); err != nil {
			return err
		}
	}
	_, err = f.setAttr(s, by.Caller)
	return err
}

// resize changes the size of a file that the caller has not opened. It publishes that at once, since there is no close
// to wait for, unless another handle's will.
func (fs *FS) resize(ctx context.Context, node eggs.InodeID, at dentry, size int64, by requester) error {
	h := &Handle{node: node, flags: unix.O_WRONLY, publishes: true, byName: true}
	by.h = h
	f, err := fs.share(ctx, h, at, by.Caller)
	if err != nil {
		return err
	}
	defer f.settle(pagecache.Truncate)
	defer f.release(h)
	if err := f.mayOpen(ctx, h, size == 0); err != nil {
		return err
	}
	if size == 0 {
		err = f.empty(ctx, by)
	} else {
		err = f.truncate(by, size)
	}
	if err != nil {
		return err
	}
	f.io.Lock()
	defer f.io.Unlock()
	f.writers.Closed(h)
	if f.writers.Unclosed() > 0 || !f.state.unpublished() {
		return nil
	}
	return f.commit(by)
}
