package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// Ping reads one page past the kernel's cache, so that Activity also shows an idle disk that hangs. It blocks while the
// disk does. Errors are left to Check, and to the reads that matter.
func (f *Dir) Ping() {
	defer f.reads.begin(otherCall).end()
	if f.faulty("ping", identityName) != nil {
		return
	}
	fd, err := unix.Openat(f.fd, identityName, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	page, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err == nil {
		_, _ = unix.Pread(fd, page, 0)
		_ = unix.Munmap(page)
	}
}
