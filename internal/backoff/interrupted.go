package backoff

import "syscall"

// Uninterrupted repeats a system call that a signal has interrupted, as happens on FUSE and network file systems.
func Uninterrupted(call func() error) error {
	for {
		if err := call(); err != syscall.EINTR {
			return err
		}
	}
}
