package recovery

import (
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// vanish removes a folder of a running node, which may create files in it meanwhile.
func vanish(t *testing.T, folder string) {
	t.Helper()
	wait.NoError(t, folder+" is removed", func() error { return os.RemoveAll(folder) })
}

// TestStateVanishes: the state folder of a running node is removed. The node reports it and exits, at its next flush or
// at SIGTERM, without flooding its log. It does not restart without its state. The other nodes continue, and no
// acknowledged file is lost. An empty node replaces it.
func TestStateVanishes(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 3)
	l := scenario.Library(t, c)
	x := scenario.NewLibraryLoad(t, l, "load", 16)
	stop := x.Start(t, l, 8)
	x.Progress(t, 300)
	n := c.Node(2)
	vanish(t, n.Data+"/state")
	x.Progress(t, 300)
	begin := time.Now()
	_ = n.Stop() // fails, since the state cannot be written or the node has already exited
	t.Logf("SIGTERM ended the node in %s", time.Since(begin).Round(100*time.Millisecond))
	if n.Running() {
		t.Fatal("the node still runs after SIGTERM")
	}
	scenario.WaitFile(t, n.Log(), "state store")
	st, err := os.Stat(n.Data + ".log")
	require.NoError(t, err)
	if st.Size() > 1<<20 {
		t.Errorf("the node wrote a log of %d bytes about it", st.Size())
	}
	require.NoError(t, n.Start())
	if err := n.WaitReady(t.Context()); err == nil {
		t.Error("a node without its state reports ready")
	}
	n.Kill()
	scenario.WaitFile(t, n.Log(), "eggsnode: ")
	if tail := n.LogTail(); !strings.Contains(tail, "state") || strings.Contains(tail, "goroutine ") {
		t.Errorf("a node without its state exits with:\n%s", tail)
	}
	stop()
	if x.Failed.Load() > 0 {
		t.Fatalf("%d operations failed, though two nodes of three were healthy: %v", x.Failed.Load(), *x.Cause.Load())
	}
	x.Verify(t, l)
	scenario.Run(t, c, "node", "remove", "--lost", n.Addr)
	require.NoError(t, os.RemoveAll(n.Data))
	scenario.StartNode(t, n)
	x.Remove(t, c)
	scenario.NothingIsLeft(t, c, scenario.Mount(t, c))
}

// TestFullToTheLastByte: other programs have filled the file system of one of three nodes, so that not even its log can
// grow. The other nodes continue, and no acknowledged file is lost. When space is freed, the node recovers.
func TestFullToTheLastByte(t *testing.T) {
	needs.Mount(t)
	t.Parallel()
	dir := t.TempDir()
	c, err := cluster.New(cluster.Config{
		Bin: scenario.Binaries(), Dir: dir, Nodes: 3,
		Args: []string{"--reserve", "16MiB"},
	})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	n := c.Node(2)
	require.NoError(t, os.Mkdir(n.Data, 0o700))
	require.NoError(t, syscall.Mount("none", n.Data, "tmpfs", 0, "size=256m"))
	t.Cleanup(func() { _ = syscall.Unmount(n.Data, syscall.MNT_DETACH) })
	require.NoError(t, c.Start(t.Context()))
	mnt := scenario.Mount(t, c)
	kept := newLargeFiles(2)
	kept.write(t, mnt)
	wait.Until(t, "the file system is full", func() bool { // the node may free some space meanwhile
		return scenario.Sh(t, `cd %s; dd if=/dev/zero bs=64k >>fill 2>/dev/null || true
			df --output=avail -B1 . | tail -1`, n.Data) == "0"
	})
	l := scenario.Library(t, c)
	x := scenario.NewLibraryLoad(t, l, "load", 16)
	stop := x.Start(t, l, 8)
	x.Progress(t, 2000)
	stop()
	kept.compare(t, c, "with one node's disk full to the last byte")
	require.NoError(t, os.WriteFile(mnt+"/more", kept.content(0), 0o644))
	if x.Failed.Load() > 0 {
		t.Fatalf("%d operations failed, though two nodes of three were healthy: %v", x.Failed.Load(), *x.Cause.Load())
	}
	if strings.Contains(n.LogTail(), "goroutine ") {
		t.Fatalf("the full node crashed:\n%s", n.LogTail())
	}
	t.Logf("the full node runs: %v", n.Running())
	require.NoError(t, os.Remove(n.Data+"/fill"))
	require.NoError(t, c.Start(t.Context()))
	x.Verify(t, l)
	kept.compare(t, c, "with free space again")
	x.Remove(t, c)
	scenario.NothingIsLeft(t, c, mnt)
}
