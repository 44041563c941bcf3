package fuse

import (
	"cmp"
	"io"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"eggsfs/client"
)

// Read reads from a finished file or a draft.
func (f *fileSystem) Read(
	_ <-chan struct{}, in *gofuse.ReadIn, buf []byte,
) (gofuse.ReadResult, gofuse.Status) {
	h := f.handles.get(in.Fh)
	if h == nil {
		return nil, gofuse.EBADF
	}
	switch d, err := f.draftFor(h); {
	case err != nil:
		return nil, statusOf(err)
	case d != nil:
		n, err := d.read(buf, int64(in.Offset), h.mayWrite())
		if err != nil {
			return nil, statusOf(err)
		}
		return gofuse.ReadResultData(buf[:n]), gofuse.OK
	}
	if h.reader == nil {
		return nil, gofuse.EBADF
	}
	switch v, err := h.reader.view(buf, int64(in.Offset)); {
	case err != nil:
		return nil, statusOf(err)
	case v != nil:
		return viewResult{v}, gofuse.OK
	}
	n, err := h.reader.ReadAt(buf, int64(in.Offset))
	if err != nil && err != io.EOF { // not errors.Is: a lost connection is no end of a file
		return nil, statusOf(err)
	}
	return gofuse.ReadResultData(buf[:n]), gofuse.OK
}

// Write writes to a draft, or starts the next version of what was published of it.
func (f *fileSystem) Write(_ <-chan struct{}, in *gofuse.WriteIn, data []byte) (uint32, gofuse.Status) {
	h := f.handles.get(in.Fh)
	if h == nil || h.draft == nil {
		return 0, gofuse.EBADF
	}
	appends := in.Flags&unix.O_APPEND != 0 && in.WriteFlags&gofuse.WRITE_CACHE == 0
	by := origin{h, in.Pid, in.WriteFlags&gofuse.WRITE_KILL_SUIDGID != 0}
	if err := h.draft.write(by, data, int64(in.Offset), appends); err != nil {
		return 0, statusOf(err)
	}
	// The kernel follows a synchronous write by FSYNC, unless the file is open with FOPEN_DIRECT_IO.
	if in.Flags&unix.O_DSYNC != 0 && in.WriteFlags&gofuse.WRITE_CACHE == 0 && h.direct.Load() {
		if err := h.draft.makeDurable(); err != nil {
			return 0, statusOf(err)
		}
	}
	h.draft.settlePagesSoon() // the kernel holds the last page until it has this answer
	return uint32(len(data)), gofuse.OK
}

// Flush is a close(2) of one descriptor.
func (f *fileSystem) Flush(_ <-chan struct{}, in *gofuse.FlushIn) gofuse.Status {
	h := f.handles.get(in.Fh)
	if h == nil || h.inode == nil {
		return gofuse.OK
	}
	h.closed.Store(time.Now().UnixNano())
	defer f.locks.closed(h.inode.name, in.LockOwner) // after the publish, for the next holder of the lock
	if h.draft == nil || !h.publishes {
		return gofuse.OK
	}
	defer h.draft.settlePages()
	return statusOf(h.draft.flush(h, in.Pid))
}

// Release is the end of an open file description.
func (f *fileSystem) Release(_ <-chan struct{}, in *gofuse.ReleaseIn) {
	h := f.handles.remove(in.Fh)
	if h == nil {
		return
	}
	f.passthrough.end(in.NodeId)
	h.closed.Store(releasing)
	if d := cmp.Or(h.draft, h.joined.Load()); d != nil {
		d.release(h)
	}
	if h.reader != nil {
		h.reader.Close()
	}
	if h.inode != nil {
		f.locks.released(h)
		f.openFiles.remove(h.inode)
	}
}

// Fsync makes what was written durable. It has no name before its close, but survives the writer, the mount and the
// machine for two hours: "eggs undelete --unfinished" lists it and brings it back. A changeable file gets its next
// version, unless it is a stream that is too large to be sent anew each time.
func (f *fileSystem) Fsync(_ <-chan struct{}, in *gofuse.FsyncIn) gofuse.Status {
	h := f.handles.get(in.Fh)
	if h == nil {
		return statusOf(f.sync())
	}
	switch d, err := f.draftFor(h); {
	case err != nil:
		return statusOf(err)
	case d != nil:
		return statusOf(d.makeDurable())
	}
	return statusOf(f.sync())
}

// makeDurable does the work of Fsync for a draft.
func (d *draft) makeDurable() error {
	defer d.settlePages()
	d.io.Lock()
	defer d.io.Unlock()
	if d.err != nil {
		return d.err
	}
	d.durable = true
	switch {
	case !d.state.unpublished():
		return d.fs.sync()
	case d.changeable.Load() && (!d.body.Streaming() || d.body.Size() <= d.fs.config.ChangeMax):
		return d.publish()
	}
	return d.fsync()
}

// sync waits for changes that have returned and are not durable yet.
func (f *fileSystem) sync() error {
	if s, ok := f.config.Client.(client.Syncer); ok {
		return s.Sync(f.ctx)
	}
	return nil
}

// Fallocate makes a file longer, or a part of it zeros. It reserves no space: every write goes to new blocks.
func (f *fileSystem) Fallocate(_ <-chan struct{}, in *gofuse.FallocateIn) gofuse.Status {
	h := f.handles.get(in.Fh)
	if h == nil || h.draft == nil {
		return gofuse.EROFS
	}
	const known = unix.FALLOC_FL_KEEP_SIZE | unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_ZERO_RANGE
	if in.Mode&^known != 0 || in.Offset+in.Length > maxSize || in.Offset+in.Length < in.Offset {
		return gofuse.ENOTSUP
	}
	return statusOf(h.draft.allocate(h, in))
}

func (d *draft) allocate(h *handle, in *gofuse.FallocateIn) error {
	by := origin{h, in.Pid, in.Uid != 0} // this request has no flag for the caller's privilege
	if in.Mode&(unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_ZERO_RANGE) != 0 {
		if err := d.zero(by, int64(in.Offset), int64(in.Length)); err != nil {
			return err
		}
	}
	end := int64(in.Offset + in.Length)
	d.io.Lock()
	size := d.body.Size()
	d.io.Unlock()
	if in.Mode&unix.FALLOC_FL_KEEP_SIZE == 0 && end > size {
		return d.truncate(by, end)
	}
	return nil
}

func (d *draft) zero(by origin, off, n int64) error {
	d.io.Lock()
	defer d.io.Unlock()
	if err := d.beginChange(by, onWrite); err != nil {
		return err
	}
	d.change.appended, d.activity.inPlace = false, true
	if err := d.body.Zero(off, n); err != nil {
		return d.failWrite(err)
	}
	d.contentChanged()
	return nil
}
