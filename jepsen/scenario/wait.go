package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/procs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// WaitEggs runs eggs with args until it succeeds and its output is ok.
func WaitEggs(t *testing.T, c *cluster.Cluster, what string, ok func(out string) bool, args ...string) {
	t.Helper()
	wait.NoError(t, what, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
		defer cancel()
		out, err := c.Eggs(ctx, args...)
		if err == nil && ok(string(out)) {
			return nil
		}
		time.Sleep(PollPause)
		return errors.Join(err, fmt.Errorf("it prints\n%s", out))
	})
}

// PollPause follows a poll that starts a process, or polling would take a core from the nodes.
const PollPause = 300 * time.Millisecond

func WaitHealthy(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	WaitEggs(t, c, "a healthy cluster", func(string) bool { return true }, "status", "--exit-code")
}

// WaitOutput runs eggs with args until its output contains want.
func WaitOutput(t *testing.T, c *cluster.Cluster, want string, args ...string) {
	t.Helper()
	what := fmt.Sprintf("eggs %s prints %q", strings.Join(args, " "), want)
	WaitEggs(t, c, what, func(out string) bool { return strings.Contains(out, want) }, args...)
}

// WaitFile waits until a file, such as a node's log, contains words.
func WaitFile(t *testing.T, path, words string) {
	t.Helper()
	wait.NoError(t, fmt.Sprintf("%s contains %q", path, words), func() error {
		b, err := os.ReadFile(path)
		require.NoError(t, err)
		if !strings.Contains(string(b), words) {
			return fmt.Errorf("it ends:\n%s", procs.LogTail(path))
		}
		return nil
	})
}
