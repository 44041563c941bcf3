package vfs

import (
	"context"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Create creates a file and opens it. After Kind Stale the kernel looks the name up again.
func (f *FS) Create(
	ctx context.Context, c Caller, dir eggs.InodeID, name string, flags, mode uint32,
) (Entry, *Handle, error) {
	if len(name) > eggs.MaxName {
		return Entry{}, nil, eggs.NameTooLong
	}
	h := &Handle{fs: f, flags: flags}
	if err := f.createFile(ctx, origin{c, h}, dentry{dir, name}, mode); err != nil {
		return Entry{}, nil, err
	}
	return f.draftEntry(h.draft), h, nil
}

func (f *FS) createFile(ctx context.Context, by origin, at dentry, mode uint32) error {
	o := f.options(by.Caller, at.dir, mode)
	o.Exclusive = by.h.flags&unix.O_EXCL != 0
	if d, _ := f.drafts.visible(at, by.PID); d != nil {
		if o.Exclusive {
			return eggs.Exist
		}
		if ok, err := d.join(by); ok {
			return err
		}
		if !by.h.truncates() { // it was published meanwhile
			return f.drafts.retryOpen(pendingKey{at, by.PID}, &pendingOpen{})
		}
	}
	if f.absenceIsStale(ctx, at) {
		return eggs.Stale
	}
	d, err := f.newDraft(ctx, at, o, draftOf{pid: by.PID})
	if err != nil {
		return err
	}
	if d.changeable.Load() {
		f.drafts.isSecondOpen(pendingKey{pid: by.PID}, 0) // this may be the second try after checkName
	}
	by.h.publishes = true
	d.attach(by.h)
	return nil
}

// absenceIsStale reports whether the kernel may remember as absent a changeable file that another mount has made. A new
// one would take its place.
func (f *FS) absenceIsStale(ctx context.Context, at dentry) bool {
	if f.config.NegativeTimeout == 0 {
		return false
	}
	if may, _ := f.mayChange(ctx, at.dir); !may { // newDraft reports an error
		return false
	}
	_, err := f.client.Lookup(ctx, at.dir, at.name)
	return err == nil
}

// attach completes a handle that the draft has counted already.
func (d *draft) attach(h *Handle) {
	h.draft, h.node, h.keepCache = d, d.node, true // all writes pass through the kernel's inode
	d.io.Lock()
	d.countOpen(h)
	d.io.Unlock()
	s := d.info()
	h.inode = d.fs.openFiles.add(d.node, s.at, s.linked)
}

// truncateAndAttach is attach for a handle that may have to truncate the file first. It releases one that fails.
func (d *draft) truncateAndAttach(by origin, truncates bool) error {
	if truncates {
		by.ClearSetID = true
		if err := d.truncate(by, 0); err != nil {
			d.release(by.h)
			return err
		}
	}
	d.attach(by.h)
	return nil
}

// join opens a draft once more. It reports false when the draft was published meanwhile.
func (d *draft) join(by origin) (ok bool, err error) {
	ds := d.fs.drafts
	ds.mu.Lock()
	if !d.state.unpublished() || d.pending {
		ds.mu.Unlock()
		return false, nil
	}
	d.handles++
	ds.mu.Unlock()
	by.h.publishes = Mutates(by.h.flags)
	return true, d.truncateAndAttach(by, by.h.truncates())
}

// open opens what is being written under a node. It reports false if the caller gets the published file instead.
func (d *draft) open(by origin) (ok bool, err error) {
	s, truncates := d.info(), by.h.truncates()
	switch {
	case s.pending && truncates && d.firstOpen(by.h):
		ok = true
	case s.pending && !truncates, d.nodeIsFinished && !Mutates(by.h.flags) && !d.shownTo(by.PID):
		return false, nil
	default:
		ok, err = d.join(by)
	}
	if ok && truncates {
		d.fs.drafts.returned(pendingKey{s.at, by.PID})
	}
	return ok, err
}

// Open opens a file with the flags of open(2). After Kind Stale the kernel looks the name up again, and calls Open once
// more.
func (f *FS) Open(ctx context.Context, c Caller, node eggs.InodeID, flags uint32) (*Handle, error) {
	h := &Handle{fs: f, node: node, flags: flags}
	at, changeable, err := f.opensChangeable(ctx, h)
	switch {
	case err != nil:
	case changeable:
		err = f.openChangeable(ctx, at, origin{c, h})
	default:
		err = f.openWriteOnce(ctx, origin{c, h})
	}
	if err != nil {
		return nil, err
	}
	return h, nil
}

// OpenSnapshot opens the file id of a snapshot for reading. node must differ from the nodes of all current files.
func (f *FS) OpenSnapshot(node, id eggs.InodeID, flags uint32) (*Handle, error) {
	if Mutates(flags) {
		return nil, eggs.ReadOnly
	}
	inode := f.openFiles.add(node, dentry{}, false)
	return &Handle{fs: f, node: node, flags: flags, inode: inode, keepCache: true, reader: f.openReader(id)}, nil
}

// openWriteOnce opens a draft, a finished file for reading, or one to be replaced.
func (f *FS) openWriteOnce(ctx context.Context, by origin) error {
	h, node := by.h, by.h.node
	d, direct := f.drafts.node(node), false
	version := f.versions.of(node)
	if d == nil && !f.versions.havePages(node, version) { // it was changeable once, or somewhere else
		f.kernel.InvalidatePages(node)
		f.versions.set(node, version, true)
	}
	id := version
	if d != nil {
		if ok, err := d.open(by); ok {
			return err
		}
		s := d.info()
		switch {
		case s.pending && d.replaced != 0:
			id, direct = d.replaced, true
		case s.id != 0:
			id, direct = s.id, s.unpublished
		}
	}
	if Mutates(h.flags) {
		return f.openToWrite(ctx, by, id)
	}
	h.reader = f.openReader(id)
	if h.direct.Store(direct); !direct {
		h.version = version
	}
	at, named := f.names.get(id)
	if id == version {
		id = node
	}
	h.inode = f.openFiles.add(id, at, named)
	_, mixed := f.stalePages.Load(node)
	if mixed && d == nil { // nobody can write to that node any more
		f.stalePages.Delete(node)
	}
	h.keepCache = !direct && !mixed
	return nil
}

// openToWrite opens a finished file for writing: one that is to be replaced, or is empty, or will be truncated before
// it is written. Appending to it would change it, and is refused.
func (f *FS) openToWrite(ctx context.Context, by origin, id eggs.InodeID) error {
	node, truncates := by.h.node, by.h.truncates()
	somewhere := pendingKey{pid: by.PID}
	at, ok := f.names.get(id)
	if !ok { // a draft whose name was removed
		return f.drafts.retryOpen(somewhere, &pendingOpen{})
	}
	second, lost := f.drafts.isSecondOpen(pendingKey{at, by.PID}, node)
	if !second {
		second, lost = f.drafts.isSecondOpen(somewhere, node)
	}
	if second && lost {
		return eggs.Stale // through /proc/PID/fd, and it has no name to be replaced under
	}
	e, err := f.client.Lookup(ctx, at.dir, at.name)
	named := err == nil && e.Target == id
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return err
	}
	if e.Attr == nil || !named && second {
		a, err := f.client.Stat(ctx, id)
		switch {
		case eggs.KindOf(err) == eggs.NotExist && !second: // it never was finished
			return f.drafts.retryOpen(somewhere, &pendingOpen{})
		case eggs.KindOf(err) == eggs.NotExist: // as if it had been opened before its name was removed
			a = client.Attr{ID: id, Mode: 0o600, UID: by.UID, GID: by.GID}
		case err != nil:
			return err
		}
		e.Attr = &a
	}
	switch {
	case !named && !second && !truncates:
		return f.drafts.retryOpen(pendingKey{at, by.PID}, &pendingOpen{stale: node})
	case e.Attr.ID.Kind() != eggs.KindFile:
		return eggs.Stale
	case named && e.Attr.Size == 0 && truncates:
		return f.openEmpty(ctx, by, at, e.Attr)
	case truncates && !second:
		return f.replace(by, at, e.Attr, named)
	case e.Attr.Size > 0 && by.h.flags&unix.O_APPEND != 0 && !truncates:
		return eggs.ReadOnly
	}
	return f.reopen(by, at, e.Attr, named || truncates)
}

// openEmpty opens an empty file to be truncated, which changes only its time.
func (f *FS) openEmpty(ctx context.Context, by origin, at dentry, a *client.Attr) error {
	s := client.SetAttr{MtimeNow: true}
	if mode := withoutSetID(a.Mode); mode != a.Mode {
		s.Mode = &mode
	}
	now, err := f.client.SetAttr(ctx, a.ID, s)
	if err != nil {
		return err
	}
	return f.reopen(by, at, &now, true)
}
