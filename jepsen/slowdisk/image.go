package slowdisk

import (
	"context"
	"os"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// maxRequest is the largest request of FUSE, in bytes.
const maxRequest = 1 << 20

// image is the content of a disk.
type image struct {
	fs.Inode
	drive *drive
	store *os.File
	size  int64
}

func (m *image) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, uint64(m.size)
	return 0
}

func (m *image) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, 0
}

func (m *image) Read(_ context.Context, _ fs.FileHandle, dest []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	m.drive.read(off, int64(len(dest)))
	return fuse.ReadResultFd(m.store.Fd(), off, len(dest)), 0
}

func (m *image) Write(_ context.Context, _ fs.FileHandle, data []byte, off int64) (uint32, syscall.Errno) {
	m.drive.write(off, int64(len(data)))
	n, err := m.store.WriteAt(data, off)
	return uint32(n), fs.ToErrno(err)
}

func (m *image) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	m.drive.flush()
	return 0
}

// Allocate serves the loop device's discards and zeroing, at no cost. They keep the store small.
func (m *image) Allocate(_ context.Context, _ fs.FileHandle, off, size uint64, mode uint32) syscall.Errno {
	if mode&(unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_ZERO_RANGE) == 0 {
		return syscall.EOPNOTSUPP
	}
	const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	return fs.ToErrno(unix.Fallocate(int(m.store.Fd()), punch, int64(off), int64(size)))
}
