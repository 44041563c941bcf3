package procfs

import "testing"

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
