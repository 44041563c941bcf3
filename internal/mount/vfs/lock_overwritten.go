package vfs

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/mount/claim"
)

// A program may open a write-once file, and then wait for a lock whose holder overwrites it. It must read that
// overwrite, or its own would undo it. So a lock makes its node show the newest version.
//
// All handles of a node share its pages, and a reader without a lock keeps its version. Beside such a reader the node
// stays as it is, and the reads of the lock's holder fail.

var errOutdated = eggs.E("fuse.read", eggs.Stale,
	"the file was overwritten before it was locked, and another program is reading the old version: open it again")

// checkOutdated precedes a read.
func (h *Handle) checkOutdated() error {
	if h.locks.outdated.Load() && h.fs.locks.heldThrough(h) {
		return errOutdated
	}
	return nil
}

// shownReader returns what the reader of a write-once file reads.
func (h *Handle) shownReader() *lazyReader {
	t := h.fs.inodes
	t.mu.RLock()
	defer t.mu.RUnlock()
	if overwrite := h.inode.overwrite; overwrite != nil {
		return overwrite
	}
	return h.reader
}

// readsCachedVersion reports whether the handle can read a published version without a request.
func (h *Handle) readsCachedVersion() bool {
	mayRead := h.flags&unix.O_ACCMODE != unix.O_WRONLY
	return mayRead && !h.direct.Load() && (h.file == nil || !h.file.info().unpublished)
}

// beginLock precedes a handle's request for a lock, and end follows it.
func (t *inodeTable) beginLock(h *Handle) (end func()) {
	count := func(requests int) {
		t.mu.Lock()
		defer t.mu.Unlock()
		h.inode.locking -= min(h.locks.locking, 1)
		h.locks.locking += requests
		h.inode.locking += min(h.locks.locking, 1)
	}
	if h.mayWrite() {
		return func() {}
	}
	count(1)
	return func() { count(-1) }
}

// noteReaderClosed follows a close(2) of a handle.
func (t *inodeTable) noteReaderClosed(h *Handle) {
	if h.mayWrite() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !h.locks.closing {
		h.locks.closing = true
		h.inode.closing++
	}
}

// endReader begins the release of a handle, which may have to wait for the caller of awaitLockers.
func (t *inodeTable) endReader(h *Handle) {
	if !h.mayWrite() {
		t.mu.Lock()
		defer t.mu.Unlock()
		h.inode.readers--
		if h.locks.closing {
			h.inode.closing--
		}
	}
}

// awaitLockers reports whether all readers of a node are asking for a lock. It gives the others a moment to do so, or
// to end, since RELEASE comes late. For readers that nobody has closed it waits only once for each newest version. It
// holds mu when it calls then.
func (t *inodeTable) awaitLockers(n *inode, newest eggs.InodeID, then func()) bool {
	for ticks := 0; ; ticks++ {
		t.mu.Lock()
		allAsk := n.locking == n.readers
		if allAsk {
			then()
		}
		if ticks == closeTicks {
			n.declined = newest
		}
		mayEnd := n.locking+n.closing >= n.readers
		hasWaitedInVain := n.declined == newest && !mayEnd
		givesUp := ticks == closeTicks || hasWaitedInVain
		t.mu.Unlock()
		if allAsk || givesUp {
			return allAsk
		}
		time.Sleep(closeTick)
	}
}

// markOutdated makes a handle's reads fail for as long as it has a lock.
func (h *Handle) markOutdated() {
	h.locks.outdated.Store(true)
	h.fs.Pages().Drop(h.node)
}

// followOverwrite makes the reader of a write-once file, which has won a lock, read the newest version. The caller has
// the turn.
func (t *locks) followOverwrite(ctx context.Context, w *lockWait) error {
	h, fs := w.by, t.fs
	if h.file != nil || h.snapshot {
		return nil
	}
	if f, err := fs.fileFor(h); f != nil || err != nil { // that has caught up
		return err
	}
	at, gone := fs.inodes.nameOf(w.file)
	if gone || at == (dentry{}) {
		return nil
	}
	newest, err := fs.findOverwrite(ctx, append(slices.Clone(w.file.share.names), at), h.shownReader().id)
	isCollected := eggs.KindOf(err) == eggs.NotExist // so nothing tells an overwrite from another file
	switch {
	case newest == nil && !isCollected:
		return err
	case h.locks.backed: // no read could fail
		return errOutdated
	case isCollected || h.version == 0:
		h.markOutdated()
	case nodeOf(newest) == fs.inodes.firstOf(h.node): // it was written after an fsync(2), and lookups find this node
		if fs.inodes.setVersion(h.node, newest.ID) {
			fs.Pages().Drop(h.node)
		}
	case !fs.showOverwrite(h, newest.ID):
		h.markOutdated()
	}
	return nil
}

// findOverwrite returns the version that has overwritten a write-once one under one of some names, or nil.
func (fs *FS) findOverwrite(ctx context.Context, names []dentry, id eggs.InodeID) (*client.Attr, error) {
	for _, at := range slices.Compact(names) {
		e, err := fs.entryAt(ctx, at)
		if err != nil || e.Target == id {
			return nil, err
		}
		if !isRegular(e.Attr) {
			continue
		}
		old, err := fs.client.Stat(ctx, id)
		if retained := fs.versions.retained(id); retained != nil {
			old, err = retained.attr, nil
		}
		if err != nil {
			return nil, err
		}
		if areVersions(e.Attr, &old) {
			return e.Attr, nil
		}
	}
	return nil, nil
}

// showOverwrite makes a reader's node show a version, and reports false if another reader keeps the present one.
func (fs *FS) showOverwrite(h *Handle, version eggs.InodeID) bool {
	other := fs.openReader(version, h.uid)
	other.watch(h.name())
	shown := fs.inodes.awaitLockers(h.inode, version, func() { h.inode.overwrite, other = other, h.inode.overwrite })
	if shown {
		fs.Pages().Drop(h.node)
	}
	if other != nil {
		other.Close()
	}
	return shown
}

// mayBeOverwritten reports whether other programs replace the file instead of changing it. A changeable one may be in a
// write-once directory, as after an fsync(2). io must not be held.
func (f *file) mayBeOverwritten(ctx context.Context) bool {
	if !f.isChangeable() {
		return true
	}
	s := f.info()
	if s.unpublished || f.pages.WroteBack() || f.failure() != nil {
		return false
	}
	may, err := f.fs.mayChange(ctx, s.at.dir)
	return !may && err == nil
}

// adoptNewest makes an open file without changes the one that has its name. Otherwise a program
// that opened it while another held the lock would replace what that one wrote. The caller has the turn.
func (f *file) adoptNewest(ctx context.Context, w *lockWait) error {
	f.io.Lock()
	at, newest, err := f.findAdoptable(ctx, w.file)
	// An empty file is filled under the node of its readers.
	adopts := newest != nil && (f.body.Size() == 0 || f.fs.inodes.awaitLockers(f.inode, newest.ID, func() {}))
	if adopts && f.state == torn { // a crashed holder of the lock has left it, and others have gone on without it
		f.archiveUnfinished()
		f.charge.Release()
	}
	if adopts {
		f.adoptFinished(at, *newest)
	}
	f.io.Unlock()
	switch {
	case adopts:
		f.fs.Pages().Drop(f.node)
	case newest != nil && w.by.node == f.node:
		w.by.markOutdated()
	}
	return errkind.IgnoreNotExist(err)
}

// findAdoptable returns the version for adoptNewest, or nil. io is held.
func (f *file) findAdoptable(ctx context.Context, name *openName) (dentry, *client.Attr, error) {
	at, gone := f.fs.inodes.nameOf(name)
	isEmptyDraft := f.id == 0 && f.base.ID == 0 && f.body.Size() == 0 && !f.isExclusive() && f.replaced == 0
	hasChanges := f.state.unpublished() && !isEmptyDraft && f.state != torn
	if gone || f.err != nil || f.info().ended || hasChanges {
		return at, nil, nil
	}
	e, at, err := f.findNewest(ctx, at)
	isOther := err == nil && e.Attr != nil && e.Target != f.lastVersion() && e.Target.Kind() == eggs.KindFile
	if !isOther || !f.mayAdopt(e.Attr) {
		return at, nil, err
	}
	if f.isChangeable() && (nodeOf(e.Attr) == f.first || !f.hasVersion(e.Attr)) {
		return at, nil, nil
	}
	return at, e.Attr, nil
}

// adoptFinished makes a finished file the content, as if that had been opened. io is held.
func (f *file) adoptFinished(at dentry, a client.Attr) {
	f.lease.End()
	f.dropWriter()
	f.pages.Outdated() // for readers of the file that the node was
	f.body.Reset()
	next := clean
	if a.Size > 0 {
		next = finished
		f.body.SetBase(&lazyReader{fs: f.fs, id: a.ID, uid: f.user}, a.Size)
	}
	t, at := f.fs.inodes, homeOf(&a, at)
	f.fs.sawLinks.CompareAndSwap(false, at.inAnchor())
	t.relink(f, at)
	f.fs.updateName(&a, at)
	t.mu.Lock()
	if f.isChangeable() {
		f.setChangeable(false)
		t.unassign(f.inode)
		f.first, f.inode.first = 0, 0
	}
	f.id = a.ID
	f.rules.synced.Store(false)
	f.claim.On(claim.Join)
	t.setState(f, next)
	t.mu.Unlock()
	f.adoptAttr(&a)
}
