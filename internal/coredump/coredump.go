// Package coredump keeps the keys in a process's memory out of core dumps.
package coredump

import (
	"os"

	"golang.org/x/sys/unix"
)

// Disable prevents core dumps of this process. RLIMIT_CORE does not, if kernel.core_pattern pipes them to a program.
// The kernel reverts it at execve(2) and when the process changes its user or group, so call it after those.
//
// From then on only root can trace the process, or read the entries of /proc/PID that are not world-readable.
func Disable() error {
	return os.NewSyscallError("prctl PR_SET_DUMPABLE", unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0))
}
