package disk

import (
	"errors"
	"io"
	"math"
	"os"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// Direct turns O_DIRECT on or off for a file opened with OpenFile, and reports whether it is on. Transfers must then be
// whole pages, in page-aligned memory, at page-aligned offsets. A file system that wants more fails them with EINVAL.
func (f *Dir) Direct(file *os.File, on bool) bool {
	flag := 0
	if on = on && f.faulty("direct", file.Name()) == nil; on {
		flag = unix.O_DIRECT
	}
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETFL, flag)
	return on && err == nil
}

// WritevAt writes at most 1024 buffers with one call, and may change the slice.
func (f *Dir) WritevAt(file *os.File, bufs [][]byte, off int64) error {
	defer f.writes.begin(transferCall).end()
	err := f.faulty("write", file.Name())
	for err == nil && len(bufs) > 0 {
		var n int
		switch n, err = unix.Pwritev(int(file.Fd()), bufs, off); {
		case err == unix.EINTR:
			err = nil
		case err == nil && n == 0:
			err = io.ErrShortWrite
		case err == nil:
			off += int64(n)
			for ; len(bufs) > 0 && n >= len(bufs[0]); bufs = bufs[1:] {
				n -= len(bufs[0])
			}
			if n > 0 {
				bufs[0] = bufs[0][n:]
			}
		}
	}
	if err != nil {
		return wrap("disk.WritevAt", file.Name(), err)
	}
	return nil
}

// Punch frees a range of a file, which then reads as zeros. That is durable after Datasync. If the file system can't
// do it, the error is errors.ErrUnsupported.
func (f *Dir) Punch(file *os.File, off, n int64) error {
	defer f.writes.begin(transferCall).end()
	err := f.faulty("punch", file.Name())
	for retry := err == nil; retry; retry = err == unix.EINTR {
		err = unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
	}
	if err == unix.EINVAL { // from some FUSE file systems
		err = unix.EOPNOTSUPP
	}
	if err != nil {
		return wrap("disk.Punch", file.Name(), err)
	}
	return nil
}

// CanPunch reports whether the file system supports Punch.
func (f *Dir) CanPunch() (bool, error) {
	t, err := f.Temp()
	if err != nil {
		return false, err
	}
	defer t.Discard()
	if err = f.Punch(t.file, 0, int64(os.Getpagesize())); errors.Is(err, errors.ErrUnsupported) {
		return false, nil
	}
	return err == nil, err
}

// Overwrites reports whether the file system changes data in place. A copy-on-write one may free nothing for a hole
// that is smaller than its extent or record.
func (f *Dir) Overwrites() bool {
	const zfs = 0x2fc12fc1
	var st unix.Statfs_t
	if errors.Is(f.faulty("overwrite", f.Path()), errors.ErrUnsupported) || unix.Fstatfs(f.fd, &st) != nil {
		return false
	}
	switch uint32(st.Type) {
	case unix.BTRFS_SUPER_MAGIC, unix.BCACHEFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, zfs:
		return false
	}
	return true
}

// ExactHoles reports whether Extent can be relied on for single pages of a file. Where blocks are larger, a punched
// page may be just zeros, and some versions of ZFS report new data as a hole.
func (f *Dir) ExactHoles(file *os.File) bool {
	var st unix.Stat_t
	return f.Overwrites() && unix.Fstat(int(file.Fd()), &st) == nil && st.Blksize <= eggs.PageSize
}

// Extent returns the first range at or after off that is not a hole. If there is none, start is math.MaxInt64. A file
// system that does not report holes has one range.
func Extent(file *os.File, off int64) (start, end int64) {
	start, err := file.Seek(off, unix.SEEK_DATA)
	switch {
	case errors.Is(err, unix.ENXIO):
		return math.MaxInt64, math.MaxInt64
	case err != nil:
		return off, math.MaxInt64
	}
	if end, err = file.Seek(start, unix.SEEK_HOLE); err != nil || end <= start {
		end = math.MaxInt64
	}
	return start, end
}

// NoReadahead makes the kernel read just what is asked for through this descriptor.
func NoReadahead(file *os.File) { _ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_RANDOM) }

// UncacheRange is Uncache for n bytes from off on; n = 0 means all the rest.
func (f *Dir) UncacheRange(file *os.File, off, n int64) {
	if f.faulty("uncache", file.Name()) == nil {
		_ = unix.Fadvise(int(file.Fd()), off, n, unix.FADV_DONTNEED)
	}
}
