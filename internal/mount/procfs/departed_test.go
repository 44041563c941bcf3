package procfs

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// TestExited: a killed program's read-ahead ends whether or not its parent has waited for it.
func TestExited(t *testing.T) {
	if Exited(uint32(os.Getpid())) {
		t.Error("a running process has exited")
	}
	c := exec.Command("true")
	require.NoError(t, c.Start())
	pid := c.Process.Pid
	for unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
	if !Exited(uint32(pid)) {
		t.Error("a zombie has not exited")
	}
	require.NoError(t, c.Wait())
	if !Exited(uint32(pid)) {
		t.Error("a process that is gone has not exited")
	}
}

func TestHasFatalSignal(t *testing.T) {
	for _, c := range []struct {
		name, status string
		want         bool
	}{
		{"SIGINT", "\nTracerPid:\t0\nShdPnd:\t002\n", true},
		{"SIGINT with a handler", "\nTracerPid:\t0\nShdPnd:\t002\nSigCgt:\t002\n", false},
		{"SIGINT in a debugger", "\nTracerPid:\t7\nShdPnd:\t002\n", false},
		{"SIGKILL in a debugger", "\nTracerPid:\t7\nSigPnd:\t100\n", true},
	} {
		if got := hasFatalSignal([]byte(c.status)); got != c.want {
			t.Errorf("%s: %t, want %t", c.name, got, c.want)
		}
	}
}
