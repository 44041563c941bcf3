package disk

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Ping reads one page past the kernel's cache, so that Activity also shows an idle disk that hangs. It blocks while the
// disk does. Errors are left to Check, and to the reads that matter.
func (f *Dir) Ping() {
	defer f.reads.begin(otherCall).end()
	if f.faulty("ping", identityName) == nil {
		readUncached(f.fd, identityName)
	}
}

// PingAt is Ping for a directory that is not open.
func PingAt(path string) { readUncached(unix.AT_FDCWD, filepath.Join(path, identityName)) }

func readUncached(dir int, name string) {
	fd, err := unix.Openat(dir, name, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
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
