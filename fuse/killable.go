package fuse

import (
	"context"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/internal/mount/mountctl"
)

// killable wraps each handler that may wait, so that its request can be abandoned (requests.go).
type killable struct{ *fileSystem }

// changes is the order of a request that the kernel serializes with others of the same scope.
func changes(kind scopeKind, id uint64) order {
	return order{scopes: [2]scope{{kind, id}}, waits: true, holds: true}
}

// lists is the order of a request that reads a directory.
func lists(dir uint64) order { return order{scopes: [2]scope{{entriesOf, dir}}, waits: true} }

// transfers is the order of a request during which the kernel may hold pages. The file's own lock is first come, first
// served, and so keeps the order of writes.
func transfers(fh uint64) order { return order{scopes: [2]scope{{handleOf, fh}}, holds: true} }

// locking returns o with locks set.
func (o order) locking(node uint64) order {
	o.locks = node
	return o
}

// track records a request, and returns the function that ends it.
func (k killable) track(in *gofuse.InHeader, o order) func() {
	r := k.requests.begin(in, o)
	return func() { k.requests.end(r, nil) }
}

// trackEntry is track for a request whose reply counts as a lookup.
func (k killable) trackEntry(in *gofuse.InHeader, o order, out *gofuse.EntryOut) func() {
	r := k.requests.begin(in, o)
	return func() {
		k.inheritVolume(r, out)
		k.requests.end(r, func() { k.discardEntry(out) })
	}
}

// trackContent is track for a request that changes the content of a node.
func (k killable) trackContent(in *gofuse.InHeader, o order, node uint64) func() {
	r := k.requests.begin(in, o)
	return func() { k.requests.end(r, func() { k.discardPages(node) }) }
}

// discardPages drops the cached pages and size of a node, which the kernel updates only after a successful reply.
func (k killable) discardPages(node uint64) { k.InvalidatePages(k.inode(node)) }

// discardOpen follows an abandoned request that has opened a file with these flags, unless fh is 0.
func (k killable) discardOpen(in gofuse.InHeader, node, fh uint64, flags uint32) {
	if fh != 0 && flags&unix.O_TRUNC != 0 {
		k.discardPages(node)
	}
	k.discardHandle(in, node, fh)
}

func (k killable) discardEntry(out *gofuse.EntryOut) {
	if out.NodeId != 0 {
		k.Forget(out.NodeId, 1)
	}
}

// discardHandle closes a file as the kernel would have when its process exited.
func (k killable) discardHandle(in gofuse.InHeader, node, fh uint64) {
	if in.NodeId = node; fh != 0 && k.gate.enter() {
		defer k.gate.leave()
		k.fileSystem.Flush(nil, &gofuse.FlushIn{InHeader: in, Fh: fh})
		k.release(node, fh)
	}
}

func (k killable) Create(c <-chan struct{}, in *gofuse.CreateIn, name string, out *gofuse.CreateOut) gofuse.Status {
	o := changes(entriesOf, in.NodeId)
	o.opens = true
	r := k.requests.begin(&in.InHeader, o)
	defer k.requests.end(r, func() {
		k.dirTimes.forget(k.inode(in.NodeId))
		k.discardOpen(in.InHeader, out.NodeId, out.Fh, in.Flags)
		k.discardEntry(&out.EntryOut)
	})
	st := k.fileSystem.Create(c, in, name, out)
	k.inheritVolume(r, &out.EntryOut)
	k.handles.setOpener(out.Fh, r.load.Key)
	return st
}

func (k killable) Open(c <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	r := k.requests.begin(&in.InHeader, order{opens: true})
	defer k.requests.end(r, func() { k.discardOpen(in.InHeader, in.NodeId, out.Fh, in.Flags) })
	if st := k.failedLookups.take(in.NodeId, in.Pid); !st.Ok() {
		return st
	}
	st := k.fileSystem.Open(c, in, out)
	k.handles.setOpener(out.Fh, r.load.Key)
	return st
}

func (k killable) Rename(c <-chan struct{}, in *gofuse.RenameIn, from, to string) gofuse.Status {
	o := changes(entriesOf, in.NodeId)
	o.scopes[1] = scope{entriesOf, in.Newdir}
	defer k.track(&in.InHeader, o)()
	return k.fileSystem.Rename(c, in, from, to)
}

func (k killable) SetAttr(c <-chan struct{}, in *gofuse.SetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	o := changes(attrsOf, in.NodeId)
	if fh, ok := in.GetFh(); ok {
		o.scopes[1] = scope{handleOf, fh}
	}
	if in.Valid&gofuse.FATTR_SIZE == 0 {
		o.locks = in.NodeId
		defer k.track(&in.InHeader, o)()
	} else {
		o.waits = false // the kernel holds back dirty pages during a truncate
		defer k.trackContent(&in.InHeader, o, in.NodeId)()
	}
	if in.Valid&gofuse.FATTR_FH == 0 { // otherwise it follows no lookup
		if st := k.failedLookups.take(in.NodeId, in.Pid); !st.Ok() {
			return st
		}
	}
	return k.fileSystem.SetAttr(c, in, out)
}

func (k killable) ReadDirPlus(c <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList) gofuse.Status {
	var found []*gofuse.EntryOut
	defer k.requests.end(k.requests.begin(&in.InHeader, lists(in.NodeId)), func() {
		for _, e := range found {
			k.discardEntry(e)
		}
	})
	found, st := k.readDirPlus(c, in, out)
	return st
}

func (k killable) Lookup(c <-chan struct{}, in *gofuse.InHeader, name string, out *gofuse.EntryOut) gofuse.Status {
	defer k.trackEntry(in, lists(in.NodeId), out)()
	return k.fileSystem.Lookup(c, in, name, out)
}

func (k killable) Mkdir(c <-chan struct{}, in *gofuse.MkdirIn, name string, out *gofuse.EntryOut) gofuse.Status {
	defer k.trackEntry(&in.InHeader, changes(entriesOf, in.NodeId), out)()
	return k.fileSystem.Mkdir(c, in, name, out)
}

func (k killable) Mknod(c <-chan struct{}, in *gofuse.MknodIn, name string, out *gofuse.EntryOut) gofuse.Status {
	defer k.trackEntry(&in.InHeader, changes(entriesOf, in.NodeId), out)()
	return k.fileSystem.Mknod(c, in, name, out)
}

func (k killable) Symlink(c <-chan struct{}, in *gofuse.InHeader, to, name string, out *gofuse.EntryOut) gofuse.Status {
	defer k.trackEntry(in, changes(entriesOf, in.NodeId), out)()
	return k.fileSystem.Symlink(c, in, to, name, out)
}

func (k killable) Link(c <-chan struct{}, in *gofuse.LinkIn, name string, out *gofuse.EntryOut) gofuse.Status {
	defer k.trackEntry(&in.InHeader, changes(entriesOf, in.NodeId).locking(in.Oldnodeid), out)()
	if st := k.failedLookups.take(in.Oldnodeid, in.Pid); !st.Ok() {
		return st
	}
	return k.fileSystem.Link(c, in, name, out)
}

func (k killable) Unlink(c <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	defer k.track(in, changes(entriesOf, in.NodeId))()
	return k.fileSystem.Unlink(c, in, name)
}

func (k killable) Rmdir(c <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	defer k.track(in, changes(entriesOf, in.NodeId))()
	return k.fileSystem.Rmdir(c, in, name)
}

func (k killable) OpenDir(c <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	r := k.requests.begin(&in.InHeader, order{})
	defer k.requests.end(r, func() { k.ReleaseDir(&gofuse.ReleaseIn{Fh: out.Fh}) })
	return k.fileSystem.OpenDir(c, in, out)
}

func (k killable) ReadDir(c <-chan struct{}, in *gofuse.ReadIn, out *gofuse.DirEntryList) gofuse.Status {
	defer k.track(&in.InHeader, lists(in.NodeId))()
	return k.fileSystem.ReadDir(c, in, out)
}

func (k killable) FsyncDir(c <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	defer k.track(&in.InHeader, lists(in.NodeId))()
	return k.fileSystem.FsyncDir(c, in)
}

func (k killable) GetAttr(c <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	defer k.track(&in.InHeader, order{})()
	if in.Flags()&gofuse.FUSE_GETATTR_FH == 0 { // otherwise it follows no lookup
		if st := k.failedLookups.take(in.NodeId, in.Pid); !st.Ok() {
			return st
		}
	}
	return k.fileSystem.GetAttr(c, in, out)
}

func (k killable) StatFs(c <-chan struct{}, in *gofuse.InHeader, out *gofuse.StatfsOut) gofuse.Status {
	defer k.track(in, order{})()
	return k.fileSystem.StatFs(c, in, out)
}

func (k killable) Readlink(c <-chan struct{}, in *gofuse.InHeader) ([]byte, gofuse.Status) {
	defer k.track(in, order{})()
	return k.fileSystem.Readlink(c, in)
}

func (k killable) GetXAttr(c <-chan struct{}, in *gofuse.InHeader, name string, dest []byte) (uint32, gofuse.Status) {
	switch name { // these must wait for no other request
	case mountctl.StateAttr:
		return replyJSON(dest, k.state())
	case mountctl.RefusedAttr:
		return replyJSON(dest, k.users.refusals.Of(in.Uid))
	}
	defer k.track(in, order{})()
	if st := k.failedLookups.take(in.NodeId, in.Pid); !st.Ok() {
		return 0, st
	}
	return k.fileSystem.GetXAttr(c, in, name, dest)
}

func (k killable) ListXAttr(c <-chan struct{}, in *gofuse.InHeader, dest []byte) (uint32, gofuse.Status) {
	defer k.track(in, order{})()
	if st := k.failedLookups.take(in.NodeId, in.Pid); !st.Ok() {
		return 0, st
	}
	return k.fileSystem.ListXAttr(c, in, dest)
}

func (k killable) SetXAttr(c <-chan struct{}, in *gofuse.SetXAttrIn, name string, value []byte) gofuse.Status {
	defer k.track(&in.InHeader, changes(attrsOf, in.NodeId))()
	if st := k.failedLookups.take(in.NodeId, in.Pid); !st.Ok() {
		return st
	}
	return k.fileSystem.SetXAttr(c, in, name, value)
}

func (k killable) RemoveXAttr(c <-chan struct{}, in *gofuse.InHeader, name string) gofuse.Status {
	defer k.track(in, changes(attrsOf, in.NodeId))()
	if st := k.failedLookups.take(in.NodeId, in.Pid); !st.Ok() {
		return st
	}
	return k.fileSystem.RemoveXAttr(c, in, name)
}

// Read stops waiting when its thread will never see the result.
func (k killable) Read(c <-chan struct{}, in *gofuse.ReadIn, buf []byte) (gofuse.ReadResult, gofuse.Status) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	o := transfers(in.Fh)
	o.cancel, o.fillsPages = cancel, isForPages(in)
	r := k.requests.begin(&in.InHeader, o)
	defer k.requests.end(r, nil)
	result, st := k.read(ctx, c, in, buf)
	if st.Ok() {
		r.load.Read = uint64(result.Size())
	}
	return result, st
}

func (k killable) Write(c <-chan struct{}, in *gofuse.WriteIn, data []byte) (uint32, gofuse.Status) {
	o := transfers(in.Fh)
	if in.WriteFlags&gofuse.WRITE_CACHE != 0 {
		o.writesBack = in.NodeId
	} else {
		o.locks = in.NodeId
	}
	r, node := k.requests.begin(&in.InHeader, o), in.NodeId
	defer k.requests.end(r, func() { k.discardPages(node) })
	n, st := k.fileSystem.Write(c, in, data)
	r.load.Written = uint64(n)
	return n, st
}

func (k killable) Fallocate(c <-chan struct{}, in *gofuse.FallocateIn) gofuse.Status {
	defer k.trackContent(&in.InHeader, transfers(in.Fh).locking(in.NodeId), in.NodeId)()
	return k.fileSystem.Fallocate(c, in)
}

func (k killable) CopyFileRange(c <-chan struct{}, in *gofuse.CopyFileRangeIn) (uint32, gofuse.Status) {
	defer k.trackContent(&in.InHeader, transfers(in.FhOut).locking(in.NodeIdOut), in.NodeIdOut)()
	return k.fileSystem.CopyFileRange(c, in)
}

func (k killable) Lseek(c <-chan struct{}, in *gofuse.LseekIn, out *gofuse.LseekOut) gofuse.Status {
	defer k.track(&in.InHeader, order{})()
	return k.fileSystem.Lseek(c, in, out)
}

func (k killable) Ioctl(
	c <-chan struct{}, in *gofuse.IoctlIn, input []byte, out *gofuse.IoctlOut, output []byte,
) gofuse.Status {
	defer k.track(&in.InHeader, transfers(in.Fh))()
	return k.fileSystem.Ioctl(c, in, input, out, output)
}

func (k killable) Flush(c <-chan struct{}, in *gofuse.FlushIn) gofuse.Status {
	defer k.track(&in.InHeader, changes(handleOf, in.Fh))()
	return k.fileSystem.Flush(c, in)
}

func (k killable) Fsync(c <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	defer k.track(&in.InHeader, changes(handleOf, in.Fh).locking(in.NodeId))()
	return k.fileSystem.Fsync(c, in)
}

func (k killable) GetLk(c <-chan struct{}, in *gofuse.LkIn, out *gofuse.LkOut) gofuse.Status {
	defer k.track(&in.InHeader, transfers(in.Fh))()
	return k.fileSystem.GetLk(c, in, out)
}

func (k killable) SetLk(c <-chan struct{}, in *gofuse.LkIn) gofuse.Status {
	defer k.track(&in.InHeader, changes(handleOf, in.Fh))()
	return k.fileSystem.SetLk(c, in)
}

// SetLkw stops waiting when it is abandoned: the kernel drops an INTERRUPT that the daemon has not read by then. The
// dead process would keep its other locks of the file, since its FLUSH waits for this request.
func (k killable) SetLkw(c <-chan struct{}, in *gofuse.LkIn) gofuse.Status {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-c:
			cancel()
		case <-ctx.Done():
		}
	}()
	o := changes(handleOf, in.Fh)
	o.cancel, o.awaitsLock = cancel, true
	defer k.track(&in.InHeader, o)()
	return k.fileSystem.SetLkw(ctx.Done(), in)
}
