package scenario

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
)

// Start starts a cluster of n nodes that ends with the test.
func Start(t *testing.T, n int, args ...string) *cluster.Cluster {
	t.Helper()
	needs.Mount(t) // before the binaries are built
	return StartOf(t, Binaries(), n, args...)
}

// StartInMemory is Start in a tmpfs. Syncs then cost nothing and never wait for other tests' writes. A killed process
// loses the same there as on a disk; losses of power are the fault harness's subject.
func StartInMemory(t *testing.T, n int, args ...string) *cluster.Cluster {
	t.Helper()
	needs.Mount(t)
	dir := t.TempDir()
	require.NoError(t, syscall.Mount("none", dir, "tmpfs", 0, "size=8g")) // mostly unused: nodes reserve 1 GiB
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return StartBelow(t, dir, cluster.Config{Bin: Binaries(), Nodes: n, Args: args})
}

// StartOf is Start with the binaries in the folder bin.
func StartOf(t *testing.T, bin string, n int, args ...string) *cluster.Cluster {
	t.Helper()
	needs.Mount(t)
	return StartBelow(t, os.TempDir(), cluster.Config{Bin: bin, Nodes: n, Args: args})
}

// StartBelow starts a cluster in a new folder of parent.
func StartBelow(t *testing.T, parent string, config cluster.Config) *cluster.Cluster {
	t.Helper()
	dependOnSources(t)
	dir, err := os.MkdirTemp(parent, "eggs-e2e-")
	require.NoError(t, err)
	config.Dir = dir
	c, err := cluster.New(config)
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Close()
		if t.Failed() {
			for _, n := range c.Nodes() {
				t.Logf("node %d's log ends:\n%s", n.Index+1, n.LogTail())
			}
		}
		os.RemoveAll(dir)
	})
	require.NoError(t, c.Start(t.Context()))
	return c
}

// StartNode starts a node and waits until it is ready.
func StartNode(t *testing.T, n *cluster.Node) {
	t.Helper()
	require.NoError(t, n.Start())
	require.NoError(t, n.WaitReady(t.Context()))
}

func Mount(t *testing.T, c *cluster.Cluster) string {
	t.Helper()
	m, err := c.Mount()
	require.NoError(t, err)
	return m.Dir
}

// Sh runs a shell script and fails the test with what it printed.
func Sh(t *testing.T, format string, a ...any) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	return ShContext(ctx, t, format, a...)
}

// ShContext is Sh without a time limit of its own.
func ShContext(ctx context.Context, t *testing.T, format string, a ...any) string {
	t.Helper()
	script := fmt.Sprintf(format, a...)
	out, err := exec.CommandContext(ctx, "bash", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// Run runs an eggs command, which must succeed, and returns its output.
func Run(t *testing.T, c *cluster.Cluster, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	out, err := c.Eggs(ctx, args...)
	require.NoError(t, err)
	return string(out)
}
