//go:build grow

package growth

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// TestMeasureBudget runs a pass over a home whose old versions exceed its budget by a twentieth. It fails if that takes
// more than 128 MiB.
func TestMeasureBudget(t *testing.T) {
	const versionBytes, perDirectory, perRequest = 20, 20_000, 500
	for _, n := range []int{100_000, 1_000_000} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			clock := filepath.Join(t.TempDir(), "clock")
			require.NoError(t, os.WriteFile(clock, []byte("0"), 0o644))
			c := scenario.Start(t, 1, "--gc-interval", "1000h", "--unsafe-test-knobs", "--test-clock-file", clock)
			l, err := c.Client(t.Context())
			require.NoError(t, err)
			defer l.Close()
			home, err := l.Mkdir(t.Context(), eggs.Root, "home", client.CreateOptions{Mode: 0o755})
			require.NoError(t, err)
			var dir client.Attr
			for i := 0; i < n; i += perRequest {
				if i%perDirectory == 0 {
					dir, err = l.Mkdir(t.Context(), home.ID, fmt.Sprint(i), client.CreateOptions{Mode: 0o755})
					require.NoError(t, err)
				}
				var verbs []*wire.Verb
				for j := range perRequest {
					name, target := fmt.Sprint(i+j), []byte(strings.Repeat("x", versionBytes))
					verbs = append(verbs,
						&wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{Dir: uint64(dir.ID), Name: name, Target: target}}},
						&wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(dir.ID), Name: name}}})
				}
				_, err := l.Shard(t.Context(), dir.ID.Shard(), verbs...)
				require.NoError(t, err)
			}
			retains := func(is func(bytes int) bool) {
				wait.Until(t, "the sum of the home", func() bool {
					a, err := l.Stat(t.Context(), home.ID)
					return err == nil && is(int(a.Retained))
				})
			}
			retains(func(bytes int) bool { return bytes == n*versionBytes })
			require.NoError(t, os.WriteFile(clock, fmt.Append(nil, int64(11*time.Minute)), 0o644))
			budget := n * versionBytes * 20 / 21
			scenario.Run(t, c, "policy", "set", "/home", fmt.Sprint("history=", budget))
			wait.Until(t, "the node to follow its clock", func() bool {
				reply, err := l.Shard(t.Context(), home.ID.Shard())
				return err == nil && time.Until(time.Unix(0, reply.Time)) > eggs.ThinAfter
			})

			gc := exec.Command(scenario.Binaries()+"/eggs", append(c.ClientFlags(), "gc")...)
			out, err := gc.CombinedOutput()
			require.NoError(t, err)
			peak := gc.ProcessState.SysUsage().(*syscall.Rusage).Maxrss >> 10
			t.Logf("%d MiB: %s", peak, out)
			retains(func(bytes int) bool { return bytes <= budget*9/10+1 && bytes > budget*89/100 })
			if peak > 128 {
				t.Errorf("the pass has taken %d MiB", peak)
			}
		})
	}
}
