package watchdog

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
)

// TestLimits: a loop in a descendant and a hang both end, each with its own reason.
func TestLimits(t *testing.T) {
	needs.Programs(t, "sh", "sleep")
	for script, want := range map[string]string{
		"sh -c 'while :; do :; done'; :": "of CPU time", "sleep 1000": "idle", "exit 3": "exit status 3", ":": "<nil>",
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			limits := Limits{CPU: 100 * time.Millisecond, Idle: 3 * time.Second}
			if got := fmt.Sprint(limits.Run(exec.Command("sh", "-c", "ulimit -c 0; "+script))); !strings.Contains(got, want) {
				t.Errorf("%s: %s", script, got)
			}
		})
	}
}

// TestEndDuringCheck: a process that ended at the moment of a check showed no CPU time, and was reported as idle.
func TestEndDuringCheck(t *testing.T) {
	needs.Programs(t, "echo")
	t.Parallel()
	const idle = 3 * time.Second
	cmd := exec.Command("echo")
	cmd.Stdout = slowWriter(idle + time.Second) // delays Wait past the check
	if err := (Limits{CPU: time.Minute, Idle: idle}).Run(cmd); err != nil && strings.Contains(err.Error(), "idle") {
		t.Error(err)
	}
}

type slowWriter time.Duration

func (w slowWriter) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(w))
	return len(p), nil
}
