// Package timerslack lowers the CPU time that Go's runtime takes in a daemon (docs/adr/0018).
package timerslack

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Slack is how much later than asked the kernel may wake a sleeping thread. The default of 50 µs costs a seventh of a
// node's CPU time: Go's runtime has a thread that polls every 20 µs for others that hang in a system call. In a node
// one always does, because it syncs its log, and in a mount because it reads requests. Half a millisecond is less than
// one sync.
const Slack = 500 * time.Microsecond

// restartedVariable is in the environment of a process that Set has started again.
const restartedVariable = "EGGSFS_SLACK_SET"

// Set gives the process and its children their timer slack. Call it first in main. The runtime's thread starts before
// main and keeps the slack that it starts with, but slack survives exec. So the program executes itself again, with the
// same pid. If that fails, it runs as well and only takes more CPU time.
func Set() {
	if os.Getenv(restartedVariable) != "" {
		_ = os.Unsetenv(restartedVariable)
		return
	}
	self, err := os.Executable()
	if err != nil {
		return
	}
	runtime.LockOSThread() // the new process inherits the slack of the thread that calls exec
	defer runtime.UnlockOSThread()
	now, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || now >= int(Slack) {
		return
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(Slack), 0, 0, 0); err != nil {
		return
	}
	_ = syscall.Exec(self, os.Args, append(os.Environ(), restartedVariable+"=1"))
}
