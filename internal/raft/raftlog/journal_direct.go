package raftlog

import (
	"errors"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// writePages writes whole pages from page-aligned memory. The caller still has to sync.
//
// It bypasses the page cache where the file system allows that: nothing reads a segment before the next start, and
// to dirty a cached page and write it back costs more than the write.
func (s *segment) writePages(b []byte, at int64) error {
	if !s.directTried {
		s.directTried, s.direct = true, s.setFlags(unix.O_DIRECT)
	}
	_, err := s.file.WriteAt(b, at)
	if s.direct && errors.Is(err, unix.EINVAL) && s.setFlags(0) { // the device has blocks larger than a page
		s.direct = false
		_, err = s.file.WriteAt(b, at)
	}
	return err
}

// setFlags sets the file's status flags, and reports whether that worked.
func (s *segment) setFlags(flags int) bool {
	fd := s.file.Fd()
	if fd == vfs.InvalidFd {
		return false
	}
	_, err := unix.FcntlInt(fd, unix.F_SETFL, flags)
	return err == nil
}

// buffer returns an empty, page-aligned buffer with space for size bytes. It is valid until the next call.
func (j *journal) buffer(size int64) []byte {
	if int64(cap(j.buf)) < size {
		b := make([]byte, max(size, 2*int64(cap(j.buf)))+journalPage)
		j.buf = b[-uintptr(unsafe.Pointer(&b[0]))&(journalPage-1):]
	}
	return j.buf[:0]
}
