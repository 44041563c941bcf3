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
