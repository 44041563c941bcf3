package procfs

import (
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

// WriteSize returns the number of bytes of the write(2) or pwrite(2) for which a thread has sent a FUSE request. It
// returns 0 for any other call, and if the thread's calls are hidden from the mount.
func WriteSize(thread uint32) int64 {
	call := awaitSyscall(thread) // number, fd, buffer, count
	if len(call) < 4 || call[0] != strconv.Itoa(unix.SYS_WRITE) && call[0] != strconv.Itoa(unix.SYS_PWRITE64) {
		return 0
	}
	size, _ := strconv.ParseInt(call[3], 0, 64)
	return size
}
