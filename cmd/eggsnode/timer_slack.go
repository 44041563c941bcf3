package main

import (
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how much later than asked the kernel may wake a sleeping thread of a node. The default of 50 µs costs a
// seventh of a node's CPU time: Go's runtime has a thread that polls every 20 µs for others that hang in a system
// call, and in a node one always does, because it syncs its log. Half a millisecond is less than one sync.
const timerSlack = 500 * time.Microsecond

// restartedVariable is in the environment of a process that setTimerSlack has started again.
const restartedVariable = "EGGSNODE_SLACK_SET"

// setTimerSlack gives the process its timer slack. The runtime's thread starts before main and keeps the slack that
// it starts with, but slack survives exec. So the program executes itself again, with the same pid. If that fails,
// the node runs as well and only takes more CPU time.
func setTimerSlack() {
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
	if err != nil || now >= int(timerSlack) {
		return
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0); err != nil {
		return
	}
	_ = syscall.Exec(self, os.Args, append(os.Environ(), restartedVariable+"=1"))
}
