package fuse

import (
	"context"
	"syscall"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Create makes a file and opens it.
func (f *fileSystem) Create(
	cancel <-chan struct{}, in *gofuse.CreateIn, name string, out *gofuse.CreateOut,
) gofuse.Status {
	if len(name) > eggs.MaxName {
		return gofuse.Status(syscall.ENAMETOOLONG)
	}
	at := dentry{f.inode(in.NodeId), name}
	exclusive := in.Flags&unix.O_EXCL != 0
	if d, _ := f.drafts.visible(at, in.Pid); d != nil {
		if exclusive {
			return gofuse.Status(syscall.EEXIST)
		}
		if st, ok := f.join(d, in.Flags, in.Pid, &out.OpenOut); ok {
			if st.Ok() {
				f.draftEntry(&out.EntryOut, d)
			}
			return st
		}
		if in.Flags&unix.O_TRUNC == 0 { // it was published meanwhile: the kernel looks again
			f.drafts.addPendingOpen(caller{at, in.Pid}, &pendingOpen{})
			return gofuse.Status(syscall.ESTALE)
		}
	}
	o := f.options(&in.InHeader, in.Mode)
	o.Exclusive = exclusive
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	if f.absenceIsStale(ctx, at) {
		return gofuse.Status(syscall.ESTALE)
	}
	d, err := f.newDraft(ctx, at, o, draftOf{pid: in.Pid})
	if err != nil {
		return statusOf(err)
	}
	if d.changeable.Load() {
		f.drafts.isSecondOpen(caller{pid: in.Pid}, 0) // this may be the second try after nameIsStale
	}
	f.attach(d, &handle{node: d.node, flags: in.Flags, publishes: true}, &out.OpenOut)
	f.draftEntry(&out.EntryOut, d)
	return gofuse.OK
}

// absenceIsStale reports whether the kernel may remember as absent a changeable file that another mount has made. A new
// one would take its place.
func (f *fileSystem) absenceIsStale(ctx context.Context, at dentry) bool {
	if f.config.NegativeTimeout == 0 {
		return false
	}
	if may, _ := f.mayChange(ctx, at.dir); !may { // newDraft reports an error
		return false
	}
	_, err := f.client.Lookup(ctx, at.dir, at.name)
	return err == nil
}

// attach gives the kernel a handle that the draft has counted already.
func (f *fileSystem) attach(d *draft, h *handle, out *gofuse.OpenOut) {
	h.draft = d
	d.io.Lock()
	d.countOpen(h)
	d.io.Unlock()
	s := d.info()
	h.inode = f.openFiles.add(d.node, s.at, s.linked)
	out.Fh = f.handles.add(h)
	out.OpenFlags = gofuse.FOPEN_KEEP_CACHE // all writes pass through the kernel's inode
}

// join opens a draft once more. It reports false when the draft was published meanwhile.
func (f *fileSystem) join(d *draft, flags, pid uint32, out *gofuse.OpenOut) (st gofuse.Status, ok bool) {
	h := &handle{node: d.node, flags: flags, publishes: flags&unix.O_ACCMODE != unix.O_RDONLY}
	h.publishes = h.publishes || flags&unix.O_TRUNC != 0
	ds := f.drafts
	ds.mu.Lock()
	if !d.state.unpublished() || d.pending {
		ds.mu.Unlock()
		return 0, false
	}
	d.handles++
	ds.mu.Unlock()
	if flags&unix.O_TRUNC != 0 {
		if err := d.truncate(origin{h: h, pid: pid, clearsSetID: true}, 0); err != nil {
			d.release(h)
			return statusOf(err), true
		}
	}
	f.attach(d, h, out)
	return gofuse.OK, true
}

// openDraft opens what is being made under a node, unless that was published.
func (f *fileSystem) openDraft(d *draft, in *gofuse.OpenIn, out *gofuse.OpenOut) (st gofuse.Status, ok bool) {
	truncates := in.Flags&unix.O_TRUNC != 0
	f.drafts.mu.RLock()
	pending, at := d.pending, d.at
	f.drafts.mu.RUnlock()
	if pending && truncates && f.firstOpen(d, in, out) {
		f.drafts.returned(caller{at, in.Pid})
		return gofuse.OK, true
	}
	reads := in.Flags&(unix.O_ACCMODE|unix.O_TRUNC) == unix.O_RDONLY
	if pending && !truncates || d.nodeIsFinished && reads && !d.shownTo(in.Pid) {
		return 0, false // this caller reads the old file
	}
	if st, ok = f.join(d, in.Flags, in.Pid, out); ok && truncates {
		f.drafts.returned(caller{at, in.Pid})
	}
	return st, ok
}

// Open opens a file: a draft, a finished one for reading, or one to be replaced.
func (f *fileSystem) Open(cancel <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	node := f.inode(in.NodeId)
	writes := in.Flags&unix.O_ACCMODE != unix.O_RDONLY
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	switch at, changeable, err := f.opensChangeable(ctx, in); {
	case err != nil:
		return statusOf(err)
	case changeable:
		return statusOf(f.openChangeable(ctx, at, in, out))
	}
	d, strange := f.drafts.node(node), false
	version := f.versions.of(node)
	if d == nil && !f.versions.havePages(node, version) { // it was changeable once, or somewhere else
		f.dropPages(node)
		f.versions.set(node, version, true)
	}
	id := version
	if d != nil {
		if st, ok := f.openDraft(d, in, out); ok {
			return st
		}
		s := d.info()
		switch {
		case s.pending && d.replaced != 0:
			id, strange = d.replaced, true
		case s.id != 0:
			id, strange = s.id, s.unpublished
		}
	}
	if writes || in.Flags&unix.O_TRUNC != 0 {
		return f.openToWrite(ctx, in, id, out)
	}
	h := &handle{node: node, flags: in.Flags, reader: f.openReader(id)}
	if !strange {
		h.version = version
	}
	at, named := f.names.get(id)
	if id == version {
		id = node
	}
	h.inode = f.openFiles.add(id, at, named)
	out.Fh = f.handles.add(h)
	out.OpenFlags = gofuse.FOPEN_KEEP_CACHE
	if strange {
		out.OpenFlags = gofuse.FOPEN_DIRECT_IO
	}
	if _, mixed := f.stalePages.Load(h.node); mixed {
		out.OpenFlags &^= gofuse.FOPEN_KEEP_CACHE
		if d == nil { // nobody can write to that node any more
			f.stalePages.Delete(h.node)
		}
	}
	return gofuse.OK
}

// openToWrite opens a finished file for writing: one that is to be replaced, or is empty, or will be truncated before
// it is written. Appending to it would change it, and is refused.
func (f *fileSystem) openToWrite(
	ctx context.Context, in *gofuse.OpenIn, id eggs.InodeID, out *gofuse.OpenOut,
) gofuse.Status {
	truncates := in.Flags&unix.O_TRUNC != 0
	somewhere := caller{pid: in.Pid}
	at, ok := f.names.get(id)
	if !ok { // a draft whose name was removed
		f.drafts.addPendingOpen(somewhere, &pendingOpen{})
		return gofuse.Status(syscall.ESTALE)
	}
	second, lost := f.drafts.isSecondOpen(caller{at, in.Pid}, f.inode(in.NodeId))
	if !second {
		second, lost = f.drafts.isSecondOpen(somewhere, f.inode(in.NodeId))
	}
	if second && lost {
		return gofuse.Status(syscall.ESTALE) // through /proc/PID/fd, and it has no name to be replaced under
	}
	e, err := f.client.Lookup(ctx, at.dir, at.name)
	named := err == nil && e.Target == id
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return statusOf(err)
	}
	if e.Attr == nil || !named && second {
		a, err := f.client.Stat(ctx, id)
		switch {
		case eggs.KindOf(err) == eggs.NotExist && !second: // it never was finished
			f.drafts.addPendingOpen(somewhere, &pendingOpen{})
			return gofuse.Status(syscall.ESTALE)
		case eggs.KindOf(err) == eggs.NotExist: // as if it had been opened before its name was removed
			a = client.Attr{ID: id, Mode: 0o600, UID: in.Uid, GID: in.Gid}
		case err != nil:
			return statusOf(err)
		}
		e.Attr = &a
	}
	switch {
	case !named && !second && !truncates:
		f.drafts.addPendingOpen(caller{at, in.Pid}, &pendingOpen{stale: f.inode(in.NodeId)})
		return gofuse.Status(syscall.ESTALE)
	case e.Attr.ID.Kind() != eggs.KindFile:
		return gofuse.Status(syscall.ESTALE)
	case named && e.Attr.Size == 0 && truncates:
		return f.openEmpty(ctx, at, e.Attr, in, out)
	case truncates && !second:
		return f.replace(at, e.Attr, in, pendingOpen{named: named})
	case e.Attr.Size > 0 && in.Flags&unix.O_APPEND != 0 && !truncates:
		return gofuse.EROFS
	}
	return f.reopen(at, e.Attr, named || truncates, in, out)
}

// openEmpty opens an empty file to be truncated, which changes only its time.
func (f *fileSystem) openEmpty(
	ctx context.Context, at dentry, a *client.Attr, in *gofuse.OpenIn, out *gofuse.OpenOut,
) gofuse.Status {
	s := client.SetAttr{MtimeNow: true}
	if mode := withoutSetID(a.Mode); mode != a.Mode {
		s.Mode = &mode
	}
	now, err := f.client.SetAttr(ctx, a.ID, s)
	if err != nil {
		return statusOf(err)
	}
	return f.reopen(at, &now, true, in, out)
}
