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
