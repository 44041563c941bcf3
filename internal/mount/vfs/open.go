package vfs

import (
	"context"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Create creates a file and opens it. After Kind Stale the kernel looks the name up again.
func (fs *FS) Create(
	ctx context.Context, c Caller, dir eggs.InodeID, name string, flags, mode uint32,
) (Entry, *Handle, error) {
	if len(name) > eggs.MaxName {
		return Entry{}, nil, eggs.NameTooLong
	}
	if err := fs.paths.checkCreate(ctx, c.PID, dir); err != nil {
		return Entry{}, nil, err
	}
	h := &Handle{fs: fs, flags: flags, opener: c.PID, uid: c.UID}
	if err := fs.createFile(ctx, origin{c, h}, dentry{dir, name}, mode); err != nil {
		return Entry{}, nil, fs.paths.staleIfRemoved(ctx, c.PID, dir, err)
	}
	fs.reads.opened(h)
	return fs.openEntry(h.file), h, nil
}

func (fs *FS) createFile(ctx context.Context, by origin, at dentry, mode uint32) error {
	o := createOptions(by.Caller, mode)
	o.Exclusive = by.h.flags&unix.O_EXCL != 0
	if f, _ := fs.visible(at, by.PID); f != nil {
		if o.Exclusive {
			return eggs.Exist
		}
		if ok, err := f.join(by); ok {
			return err
		}
		if !by.h.truncates() { // it was published meanwhile
			return fs.inodes.retryOpen(pendingKey{at, by.PID}, &pendingOpen{})
		}
	}
	if fs.absenceIsStale(ctx, at) {
		return eggs.Stale
	}
	b := binding{at: at}
	if !o.Exclusive && !by.h.truncates() {
		b.blank = blank
	}
	f, err := fs.startFile(ctx, by, b, o)
	if err != nil {
		return fs.refusals.note(by.Caller, at, mode&^by.Umask, err)
	}
	by.h.publishes = true
	f.attach(by.h)
	return nil
}

// absenceIsStale reports whether the kernel may remember as absent a changeable file that another mount has created. A
// new one would take its place.
func (fs *FS) absenceIsStale(ctx context.Context, at dentry) bool {
	if fs.config.NegativeTimeout == 0 {
		return false
	}
	if may, _ := fs.mayChange(ctx, at.dir); !may { // startFile reports an error
		return false
	}
	_, err := fs.client.Lookup(ctx, at.dir, at.name)
	return err == nil
}

// attach completes a handle that the file has counted already.
func (f *file) attach(h *Handle) {
	h.file, h.node, h.keepCache = f, f.node, true // all writes pass through the kernel's inode
	f.io.Lock()
	f.countOpen(h)
	f.io.Unlock()
	f.fs.inodes.addHandle(h, f.node, f.info().at, true) // it has the name's locks even if it was overwritten just now
}

// truncateAndAttach is attach for a handle that may have to truncate the file first. It releases one that fails.
func (f *file) truncateAndAttach(by origin, truncates bool) error {
	if truncates {
		by.ClearSetID = true
		f.io.Lock()
		err := f.leaseReopened(by, false)
		f.io.Unlock()
		if err == nil {
			err = f.truncate(by, 0)
		}
		if err != nil {
			f.release(by.h)
			return err
		}
	}
	f.attach(by.h)
	return nil
}

// join opens an unpublished file once more. It reports false if the file was published meanwhile.
func (f *file) join(by origin) (ok bool, err error) {
	t := f.fs.inodes
	t.mu.Lock()
	if !f.state.unpublished() || f.pending {
		t.mu.Unlock()
		return false, nil
	}
	f.handles++
	t.mu.Unlock()
	by.h.publishes = Mutates(by.h.flags)
	f.addGuest(by)
	return true, f.truncateAndAttach(by, by.h.truncates())
}

// open opens what is being written under a node. It reports false if the caller gets the published file instead.
func (f *file) open(by origin) (ok bool, err error) {
	s, truncates := f.info(), by.h.truncates()
	switch {
	case s.pending && truncates && f.firstOpen(by.h):
		ok = true
	case s.pending && !truncates, f.nodeIsFinished.Load() && !Mutates(by.h.flags) && !f.visibleTo(by.PID):
		return false, nil
	default:
		ok, err = f.join(by)
	}
	if ok && truncates {
		f.fs.inodes.returned(pendingKey{s.at, by.PID})
	}
	return ok, err
}

// Open opens a file with the flags of open(2). After Kind Stale the kernel looks the name up again, and calls Open once
// more.
func (fs *FS) Open(ctx context.Context, c Caller, node eggs.InodeID, flags uint32) (*Handle, error) {
	if err := fs.paths.checkOpen(ctx, c.PID, node, flags); err != nil {
		return nil, err
	}
	if Mutates(flags) {
		if err := fs.checkNodeWritable(ctx, node); err != nil {
			return nil, err
		}
	}
	h := &Handle{fs: fs, node: node, flags: flags, opener: c.PID, uid: c.UID}
	if fs.inodes.hasPlaceholder(node) {
		f := fs.inodes.retain(node)
		if f == nil {
			return nil, eggs.Stale
		}
		if err := f.openPlaceholder(origin{c, h}); err != nil {
			return nil, err
		}
		fs.reads.opened(h)
		return h, nil
	}
	lookedUp := fs.names.followsLookup(node, fs.config.FileTimeout, true)
	at, changeable, err := fs.opensChangeable(ctx, h)
	switch {
	case err != nil:
	case changeable:
		err = fs.openChangeable(ctx, at, origin{c, h})
	default:
		err = fs.openWriteOnce(ctx, origin{c, h})
	}
	if err != nil {
		return nil, staleIfCollected(node, err)
	}
	if !lookedUp {
		if err := fs.checkBound(ctx, h); err != nil {
			h.Release()
			return nil, err
		}
	}
	fs.reads.opened(h)
	return h, nil
}

// OpenSnapshot opens the file id of a snapshot for reading. node must differ from the nodes of all current files.
func (fs *FS) OpenSnapshot(c Caller, node, id eggs.InodeID, flags uint32) (*Handle, error) {
	if Mutates(flags) {
		return nil, eggs.ReadOnly
	}
	h := &Handle{fs: fs, node: node, flags: flags, keepCache: true, snapshot: true, reader: fs.openReader(id, c.UID)}
	fs.inodes.addHandle(h, node, dentry{}, false)
	return h, nil
}

// openWriteOnce opens an unpublished file, a finished one for reading, or one to be replaced.
func (fs *FS) openWriteOnce(ctx context.Context, by origin) error {
	h, node := by.h, by.h.node
	f, direct := fs.inodes.file(node), false
	version := fs.inodes.versionOf(node)
	n := fs.inodes.get(node)
	if f == nil && n != nil { // it may have been changeable, or have been overwritten under its node
		fs.invalidateStale(n)
	}
	id := version
	if f != nil {
		if ok, err := f.open(by); ok {
			return err
		}
		s := f.info()
		switch {
		case s.pending && f.replaced != 0:
			id, direct = f.replaced, true
		case s.id != 0:
			id, direct = s.id, s.unpublished
		}
	}
	if Mutates(h.flags) {
		return fs.openToWrite(ctx, by, id)
	}
	if n != nil && fs.inodes.discarded(node) != nil {
		return eggs.Stale
	}
	if h.reader = fs.openReader(id, by.UID); n == nil && !fs.inodes.mayHavePages(node) {
		h.reader.anticipate()
	}
	if h.direct.Store(direct); !direct {
		h.version = version
	}
	at, named := fs.nameOfVersion(node, id)
	if id == version {
		id = node
	}
	fs.inodes.addHandle(h, id, at, named)
	h.keepCache = !direct && (n == nil || !n.pages.stale.Load())
	return nil
}

// openToWrite opens a finished file for writing: one that is to be replaced, or is empty, or will be truncated before
// it is written. Appending to it would change it, and is refused.
func (fs *FS) openToWrite(ctx context.Context, by origin, id eggs.InodeID) error {
	node, truncates := by.h.node, by.h.truncates()
	somewhere := pendingKey{pid: by.PID}
	at, ok := fs.nameOfVersion(node, id)
	if d := fs.inodes.discarded(node); d != nil {
		at, ok = d.at, true
	}
	if !ok { // an unpublished file whose name was removed
		return fs.inodes.retryOpen(somewhere, &pendingOpen{})
	}
	second, lost := fs.inodes.isSecondOpen(pendingKey{at, by.PID}, node)
	if !second {
		second, lost = fs.inodes.isSecondOpen(somewhere, node)
	}
	if second && lost {
		return eggs.Stale // through /proc/PID/fd, and it has no name to be replaced under
	}
	e, home, err := fs.lookup(ctx, at) // another mount may have linked the file since the kernel's lookup
	named := err == nil && e.Target == id
	if named && home != at {
		fs.names.put(id, home) // for a second OPEN that no lookup precedes
	}
	if named || !second { // otherwise the home may be that of an unrelated file
		at = home
	}
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return err
	}
	if err != nil && at.inAnchor() && !second { // the file is deleted, and the name may be free or another file's
		return fs.inodes.retryOpen(somewhere, &pendingOpen{})
	}
	if e.Attr == nil || !named && second {
		a, err := fs.client.Stat(ctx, id)
		switch {
		case eggs.KindOf(err) == eggs.NotExist && !second: // it never was finished
			return fs.inodes.retryOpen(somewhere, &pendingOpen{})
		case eggs.KindOf(err) == eggs.NotExist: // as if it had been opened before its name was removed
			a = client.Attr{ID: id, Mode: 0o600, UID: by.UID, GID: by.GID}
		case err != nil:
			return err
		}
		e.Attr = &a
	}
	if named && truncates && e.Attr.Size == 0 && e.Attr.ID.Kind() == eggs.KindFile {
		if err := fs.openEmpty(ctx, by, at, e.Attr); eggs.KindOf(err) != eggs.NotExist {
			return err
		}
		named = false // it was replaced and collected since the lookup
	}
	switch {
	case !named && !second && !truncates:
		return fs.inodes.retryOpen(pendingKey{at, by.PID}, &pendingOpen{stale: node})
	case e.Attr.ID.Kind() != eggs.KindFile:
		return eggs.Stale
	case truncates && !second:
		return fs.replace(by, at, e.Attr, named)
	case e.Attr.Size > 0 && by.h.flags&unix.O_APPEND != 0 && !truncates:
		return fs.refuseChange("fuse.open", at, "the file is finished")
	}
	return fs.reopen(by, at, e.Attr, named || truncates)
}

// openEmpty opens an empty file to be truncated, which changes only its time.
func (fs *FS) openEmpty(ctx context.Context, by origin, at dentry, a *client.Attr) error {
	s := client.SetAttr{MtimeNow: true}
	if mode := by.modeAfterChange(a); mode != a.Mode {
		s.Mode = &mode
	}
	now, err := fs.client.SetAttr(ctx, a.ID, s)
	if err != nil {
		return err
	}
	return fs.reopen(by, at, &now, true)
}
