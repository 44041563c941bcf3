package procfs

import (
	"encoding/binary"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// InWrite reports whether a thread that waits for a FUSE truncation is in a call that writes, and not in ftruncate(2).
// known is false for any other call, for a worker of io_uring, and if the thread's calls are hidden from the mount.
func InWrite(thread uint32) (is, known bool) {
	if IsRingWorker(thread) { // it shows the call in which it was started
		return false, false
	}
	call := awaitSyscall(thread)
	if len(call) == 0 {
		return false, false
	}
	number, err := strconv.Atoi(call[0])
	if err != nil {
		return false, false
	}
	switch number {
	case unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_PWRITE64, unix.SYS_PWRITEV, unix.SYS_PWRITEV2, unix.SYS_IO_SUBMIT,
		unix.SYS_SENDFILE, unix.SYS_SPLICE, unix.SYS_COPY_FILE_RANGE:
		return true, true
	}
	return false, number == unix.SYS_FTRUNCATE
}

// WriteSize returns the number of bytes of the write(2), writev(2) or similar call for which a thread has sent a FUSE
// request. It returns 0 for any other call, and if the thread's calls are hidden from the mount.
func (in *Inspector) WriteSize(thread uint32) int64 {
	call, _ := decodeCall(in.appender.await(thread)) // number, fd, buffer, count
	switch call[0] {
	case unix.SYS_WRITE, unix.SYS_PWRITE64:
		return int64(call[3])
	case unix.SYS_WRITEV, unix.SYS_PWRITEV, unix.SYS_PWRITEV2:
		return vectorSize(thread, call[2], int(min(call[3], maxParts)))
	}
	return 0
}

// maxParts is the kernel's limit for the parts of a writev(2).
const maxParts = 1024

// vectorSize returns the total length of an array of struct iovec in a thread's memory, or 0.
func vectorSize(thread uint32, address uint64, parts int) (size int64) {
	vector := readMemory(thread, address, parts*unix.SizeofIovec)
	if len(vector) < parts*unix.SizeofIovec {
		return 0
	}
	for part := range slices.Chunk(vector, unix.SizeofIovec) {
		size += int64(binary.NativeEndian.Uint64(part[8:]))
	}
	return size
}
