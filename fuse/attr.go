package fuse

import (
	"context"
	"math"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/vfs"
)

// Values of st_blksize: what cp and cat read and write at once, and the size of Python's buffer for a file.
const (
	// ioSize is small because Python fills its whole buffer after each seek. Read-ahead makes the requests of a stream.
	ioSize = 128 << 10
	// emptyIOSize is that of a file that is about to be written. Python copies a write that fits its buffer, and with
	// 1 MiB malloc returns the buffer to the kernel at each close: 480 page faults for a file of that size.
	emptyIOSize = 256 << 10
)

func stamp(t eggs.Time) (sec uint64, nsec uint32) {
	s := t.Std()
	return uint64(s.Unix()), uint32(s.Nanosecond())
}

// storable reports whether a date can be stored. Those from 1677 to 2262 can.
func storable(given bool, sec uint64) bool {
	const most = math.MaxInt64 / int64(time.Second)
	return !given || -most < int64(sec) && int64(sec) < most
}

func timeOf(sec uint64, nsec uint32) *eggs.Time {
	t := eggs.TimeOf(time.Unix(int64(sec), int64(nsec)))
	return &t
}

// fillAttr encodes attributes.
func (f *fileSystem) fillAttr(out *gofuse.Attr, a *vfs.Attr) {
	if a.ID == f.config.Root {
		f.volumes.noteRoot(a.Volume)
	}
	mode := a.Mode
	if f.config.NoACL {
		mode = a.ModeWithoutACL()
	}
	out.Ino = nodes.Ino(a.ID)
	out.Mode, out.Rdev = mode&0o7777|vfs.FileType(a.ID, &a.Attr), a.Special.Device
	out.Uid, out.Gid = a.UID, a.GID
	out.Size, out.Blocks, out.Blksize = uint64(a.Size), a.Blocks, ioSize
	if a.Size == 0 && a.ID.Kind() == eggs.KindFile {
		out.Blksize = emptyIOSize
	}
	switch {
	case a.Unlinked:
		out.Nlink = 0
	case a.Links > 0 && a.Links <= math.MaxInt32:
		out.Nlink = uint32(a.Links)
	default:
		out.Nlink = 1 // to programs, that means of a directory that the number is not known
	}
	out.Atime, out.Atimensec = stamp(a.Atime)
	out.Mtime, out.Mtimensec = stamp(a.Mtime)
	out.Ctime, out.Ctimensec = stamp(a.Ctime)
	if a.ID.Kind() == eggs.KindSymlink {
		out.Mode = 0o777 | syscall.S_IFLNK
	}
}

// replyAttr encodes the answer to GETATTR or SETATTR.
func (f *fileSystem) replyAttr(r attrRequest, out *gofuse.AttrOut, a *vfs.Attr, err error) gofuse.Status {
	if err == nil {
		f.fillAttr(&out.Attr, a)
		f.acls.show(a.ID, hasACL(&a.Attr))
		if f.dirTimes.show(r, a.ID) && !f.failedLookups.has(f.node(a.ID)) {
			out.SetTimeout(a.Timeout)
		}
	}
	return statusOf(err)
}

// stat returns the attributes of a snapshot's node, or calls current for any other.
func (f *fileSystem) stat(
	cancel <-chan struct{}, in *gofuse.InHeader, current func(context.Context, eggs.InodeID) (client.Attr, error),
) (client.Attr, error) {
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	if n := f.snapshots.get(in.NodeId); n != nil {
		return n.stat(ctx)
	}
	return current(ctx, f.inode(in.NodeId))
}

// GetAttr answers stat(2).
func (f *fileSystem) GetAttr(cancel <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	defer f.observe(opGetAttr, time.Now())
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	if n := f.snapshots.get(in.NodeId); n != nil {
		if !f.failedLookups.has(in.NodeId) {
			out.SetTimeout(snapshotTimeout)
		}
		return statusOf(f.fillSnapshot(ctx, &out.Attr, n))
	}
	r := f.dirTimes.begin(in.Pid)
	// Only a read(2) or write(2) names its handle.
	forIO := in.Flags()&gofuse.FUSE_GETATTR_FH != 0
	if forIO {
		if h := f.handles.get(in.Fh()).file; h != nil {
			a, err := h.GetAttr(ctx)
			return f.replyAttr(r, out, &a, err)
		}
	}
	a, err := f.vfs.GetAttr(ctx, f.inode(in.NodeId), forIO)
	return f.replyAttr(r, out, &a, err)
}

// SetAttr answers chmod, chown, utimensat and truncate.
func (f *fileSystem) SetAttr(_ <-chan struct{}, in *gofuse.SetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	return f.mutate(opSetAttr, in.NodeId, func(id eggs.InodeID) gofuse.Status {
		mtime, atime := in.Valid&gofuse.FATTR_MTIME != 0, in.Valid&gofuse.FATTR_ATIME != 0
		if !storable(mtime, in.Mtime) || !storable(atime, in.Atime) {
			return gofuse.Status(syscall.EOVERFLOW)
		}
		s := client.SetAttr{Mode: optional(in.GetMode()), UID: optional(in.GetUID()), GID: optional(in.GetGID())}
		if s.MtimeNow = mtime && in.Valid&gofuse.FATTR_MTIME_NOW != 0; mtime && !s.MtimeNow {
			s.Mtime = timeOf(in.Mtime, in.Mtimensec)
		}
		if s.AtimeNow = atime && in.Valid&gofuse.FATTR_ATIME_NOW != 0; atime && !s.AtimeNow {
			s.Atime = timeOf(in.Atime, in.Atimensec)
		}
		var opened handle
		if fh, ok := in.GetFh(); ok {
			opened = f.handles.get(fh)
		}
		if in.Valid&gofuse.FATTR_SIZE != 0 {
			if st := opened.rollback.checkTruncation(in.Pid); !st.Ok() {
				return st
			}
		}
		c := callerOf(&in.InHeader, in.Valid&gofuse.FATTR_KILL_SUIDGID != 0)
		r := f.dirTimes.begin(in.Pid)
		a, err := f.vfs.SetAttr(c, id, opened.file, optional(in.GetSize()), s)
		return f.replyAttr(r, out, &a, f.noteRefusal(&in.InHeader, "setattr", "", err))
	})
}

func optional[T any](value T, given bool) *T {
	if !given {
		return nil
	}
	return &value
}

// Readlink returns a symlink's target.
func (f *fileSystem) Readlink(cancel <-chan struct{}, in *gofuse.InHeader) ([]byte, gofuse.Status) {
	defer f.observe(opReadlink, time.Now())
	a, err := f.stat(cancel, in, f.vfs.Stat)
	if err != nil {
		return nil, statusOf(err)
	}
	if a.ID.Kind() != eggs.KindSymlink {
		return nil, gofuse.EINVAL
	}
	if f.snapshots.get(in.NodeId) == nil {
		f.vfs.NoteReadlink(f.inode(in.NodeId), a.Atime)
	}
	return []byte(a.Symlink), gofuse.OK
}
