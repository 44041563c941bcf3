package recovery

import (
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
)

// TestKillAllUnderLoad: all nodes are killed at once, under load. No acknowledged file is lost, and all replicas
// converge.
func TestKillAllUnderLoad(t *testing.T) {
	t.Parallel()
	c := scenario.Start(t, 3)
	l := scenario.Library(t, c)
	x := scenario.NewLibraryLoad(t, l, "load", 16)
	for round := range 2 {
		stop := x.Start(t, l, 32)
		x.Progress(t, 600)
		var kills sync.WaitGroup
		for _, n := range c.Nodes() {
			kills.Go(n.Kill)
		}
		kills.Wait()
		require.NoError(t, c.Start(t.Context()))
		stop()
		files := x.Verify(t, l)
		t.Logf("round %d: %d files acknowledged and there, %d unknown, %d failed", round, files,
			x.Unknown.Load(), x.Failed.Load())
	}
	if x.Failed.Load() > 0 {
		t.Fatalf("%d operations failed, though the cluster came back in time: %v", x.Failed.Load(), *x.Cause.Load())
	}
	scenario.ReplicasEqual(t, c, l, eggs.Groups)
	x.Remove(t, c)
	scenario.NothingIsLeft(t, c, scenario.Mount(t, c))
}

// TestFailover: one of three nodes is killed or paused. No operation fails, and operations resume after the failover.
func TestFailover(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 3)
	l := scenario.Library(t, c)
	var loads []*scenario.LibraryLoad
	for _, how := range []string{"SIGKILL", "SIGSTOP"} {
		x := scenario.NewLibraryLoad(t, l, how, 16)
		loads = append(loads, x)
		stop := x.Start(t, l, 16)
		x.Progress(t, 200)
		n := c.Node(2)
		if how == "SIGKILL" {
			n.Kill()
		} else {
			n.Pause()
		}
		id := nodeAt(t, l, n.Addr)
		wait.Until(t, "other nodes lead all shards", func() bool { return led(l, id) == 0 })
		x.Progress(t, 200)
		if how == "SIGKILL" {
			scenario.StartNode(t, n)
		} else {
			n.Resume()
		}
		x.Progress(t, 200)
		stop()
		files := x.Verify(t, l)
		t.Logf("%s: %d files, %d unknown, %d failed; the longest call took %s", how, files, x.Unknown.Load(),
			x.Failed.Load(), time.Duration(x.Worst.Load()).Round(time.Millisecond))
		if x.Failed.Load() > 0 {
			t.Fatalf("%s: %d operations failed: %v", how, x.Failed.Load(), *x.Cause.Load())
		}
	}
	for _, x := range loads {
		x.Remove(t, c)
	}
	scenario.NothingIsLeft(t, c, scenario.Mount(t, c))
}
