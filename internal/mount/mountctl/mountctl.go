// Package mountctl is what the command line asks a mount: by ioctl(2) on an open file, or by unlisted extended
// attributes (attributes.go). Either way the kernel checks the user's permissions first.
package mountctl

import (
	"encoding/binary"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// answerSize is the bytes of an Answer: four numbers, little-endian.
const answerSize = 32

// Warm is the number of the one request: have the open file in the mount's cache. The answer comes when it is there,
// or after a moment. The number says that the kernel copies an Answer to the caller, as _IOR does.
//
// Its errors: ENOTTY or ENODEV, the mount has no cache; EFBIG, the file is larger than the cache; ENOSPC, the cache's
// disk is full or fails; EBUSY, the file is being written.
const Warm = 2<<30 | answerSize<<16 | 'E'<<8 | 1

// Answer reports how much of a file is cached.
type Answer struct {
	Have     int64 // bytes in the cache
	Size     int64 // of the file
	Capacity int64 // size limit of the cache
	Tiny     int64 // files of up to this size are not cached
}

// Put writes an answer to a buffer, and reports false if that is too small.
func (a Answer) Put(buf []byte) bool {
	if len(buf) < answerSize {
		return false
	}
	for i, n := range []int64{a.Have, a.Size, a.Capacity, a.Tiny} {
		binary.LittleEndian.PutUint64(buf[8*i:], uint64(n))
	}
	return true
}

// Ask sends Warm for an open file of a mount.
func Ask(f *os.File) (Answer, error) {
	var buf [answerSize]byte
	conn, err := f.SyscallConn()
	if err != nil {
		return Answer{}, err
	}
	var errno syscall.Errno
	err = conn.Control(func(fd uintptr) {
		_, _, errno = unix.Syscall(unix.SYS_IOCTL, fd, Warm, uintptr(unsafe.Pointer(&buf)))
	})
	if err == nil && errno != 0 {
		err = errno
	}
	number := func(i int) int64 { return int64(binary.LittleEndian.Uint64(buf[8*i:])) }
	return Answer{number(0), number(1), number(2), number(3)}, err
}
