package recovery

import (
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
)

// TestRestoreAfterPurge: the backup has old versions whose blocks were erased afterwards. They kept the confirmed
// cluster unavailable until they expired.
func TestRestoreAfterPurge(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 1, "--block-services", "6")
	src, safe := t.TempDir(), filepath.Join(t.TempDir(), "eggs.backup")
	scenario.Sh(t, "head -c 300000 /dev/urandom >%s/f", src)
	scenario.Run(t, c, "mkdir", "/d")
	for _, name := range []string{"/purged", "/d/purged", "/deleted", "/current"} {
		scenario.Run(t, c, "put", src+"/f", name)
	}
	scenario.Run(t, c, "rm", "-r", "/purged", "/d", "/deleted")
	scenario.Run(t, c, "backup", safe)
	scenario.Run(t, c, "gc", "--now", "--yes", "/purged", "/d")

	n := c.Node(0)
	require.NoError(t, n.Stop())
	scenario.Sh(t, "cd %s && mkdir old && mv node.json raft.log raft.log.journal state old/", n.Data)
	scenario.Run(t, c, "restore", safe, "--data", n.Data, "--", "--listen", n.Addr, "--http", n.HTTP,
		"--key-file", c.Key(), "--block-services", "6")
	require.NoError(t, c.Start(t.Context()))
	status := func() string {
		out, _ := c.Eggs(t.Context(), "status") // it fails while the cluster is unavailable
		return string(out)
	}
	wait.Until(t, "the search has found the losses", func() bool {
		out := status()
		return strings.Contains(out, "2 files") && !strings.Contains(out, "search for blocks")
	})
	if _, err := c.Eggs(t.Context(), "gc", "--lost", "--yes"); err == nil {
		t.Error("gc --lost has not waited for the confirmation")
	}
	scenario.Run(t, c, "cluster", "set", "retire-after=1h")
	wait.Until(t, "the cluster is healthy", func() bool { return strings.Contains(status(), "is healthy") })
	scenario.Run(t, c, "undelete", "/deleted")
	for _, name := range []string{"/deleted", "/current"} {
		scenario.Run(t, c, "get", name, src+name)
		scenario.Sh(t, "cmp %[1]s/f %[1]s%[2]s", src, name)
	}
}
