package jepsen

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
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
)

// binaries is the directory of the binaries under test.
var binaries string

// TestMain builds the binaries once for all tests.
func TestMain(m *testing.M) {
	dir, release, err := programs.Build("../cmd")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	binaries = dir
	os.Setenv("EGGS_SETTINGS", os.DevNull) // not the settings of the user who runs the tests
	code := m.Run()
	release()
	os.Exit(code)
}

// start starts a cluster of n nodes that ends with the test.
func start(t *testing.T, n int, args ...string) *cluster.Cluster {
	t.Helper()
	return startOf(t, binaries, n, args...)
}

// startInMemory is start in a tmpfs. Syncs then cost nothing and never wait for other tests' writes. A killed process
// loses the same there as on a disk; losses of power are the fault harness's subject.
func startInMemory(t *testing.T, n int, args ...string) *cluster.Cluster {
	t.Helper()
	needs.Mount(t)
	dir := t.TempDir()
	require.NoError(t, syscall.Mount("none", dir, "tmpfs", 0, "size=8g")) // mostly unused: nodes reserve 1 GiB
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return startBelow(t, dir, cluster.Config{Bin: binaries, Nodes: n, Args: args})
}

// startOf is start with the binaries in the folder bin.
func startOf(t *testing.T, bin string, n int, args ...string) *cluster.Cluster {
	t.Helper()
	needs.Mount(t)
	return startBelow(t, os.TempDir(), cluster.Config{Bin: bin, Nodes: n, Args: args})
}

// startBelow starts a cluster in a new folder of parent.
func startBelow(t *testing.T, parent string, config cluster.Config) *cluster.Cluster {
	t.Helper()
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

// startNode starts a node and waits until it is ready.
func startNode(t *testing.T, n *cluster.Node) {
	t.Helper()
	require.NoError(t, n.Start())
	require.NoError(t, n.WaitReady(t.Context()))
}

func mount(t *testing.T, c *cluster.Cluster) string {
	t.Helper()
	m, err := c.Mount()
	require.NoError(t, err)
	return m.Dir
}

// sh runs a shell script and fails the test with what it printed.
func sh(t *testing.T, format string, a ...any) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	return shContext(ctx, t, format, a...)
}

// shContext is sh without a time limit of its own.
func shContext(ctx context.Context, t *testing.T, format string, a ...any) string {
	t.Helper()
	script := fmt.Sprintf(format, a...)
	out, err := exec.CommandContext(ctx, "bash", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

// run runs an eggs command, which must succeed, and returns its output.
func run(t *testing.T, c *cluster.Cluster, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	out, err := c.Eggs(ctx, args...)
	require.NoError(t, err)
	return string(out)
}
