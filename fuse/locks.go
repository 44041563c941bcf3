package fuse

import (
	"syscall"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/internal/vfs"
)

func lockOf(in *gofuse.LkIn) vfs.Lock {
	return vfs.Lock{
		Start: in.Lk.Start, End: in.Lk.End, Write: in.Lk.Typ == syscall.F_WRLCK,
		Flock: in.LkFlags&gofuse.FUSE_LK_FLOCK != 0, Owner: in.Owner, PID: in.Lk.Pid,
	}
}

// GetLk answers fcntl(2) with F_GETLK: which lock conflicts.
func (f *fileSystem) GetLk(_ <-chan struct{}, in *gofuse.LkIn, out *gofuse.LkOut) gofuse.Status {
	h := f.handles.get(in.Fh).file
	if h == nil {
		return gofuse.EBADF
	}
	out.Lk = gofuse.FileLock{Typ: syscall.F_UNLCK}
	if l, ok := h.TestLock(lockOf(in)); ok {
		out.Lk = gofuse.FileLock{Start: l.Start, End: l.End, Typ: syscall.F_RDLCK, Pid: l.PID}
		if l.Write {
			out.Lk.Typ = syscall.F_WRLCK
		}
	}
	return gofuse.OK
}

// SetLk locks or unlocks without waiting.
func (f *fileSystem) SetLk(cancel <-chan struct{}, in *gofuse.LkIn) gofuse.Status {
	return f.setLock(cancel, in, false)
}

// SetLkw locks, and waits for whoever holds the lock.
func (f *fileSystem) SetLkw(cancel <-chan struct{}, in *gofuse.LkIn) gofuse.Status {
	return f.setLock(cancel, in, true)
}

func (f *fileSystem) setLock(cancel <-chan struct{}, in *gofuse.LkIn, wait bool) gofuse.Status {
	h := f.handles.get(in.Fh).file
	switch {
	case h == nil:
		return gofuse.EBADF
	case in.Lk.Typ == syscall.F_UNLCK:
		h.Unlock(lockOf(in))
		return gofuse.OK
	}
	return gofuse.Status(h.Lock(cancel, lockOf(in), wait))
}
