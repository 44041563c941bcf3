package jepsen

import (
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// TestKillAllUnderLoad: all nodes are killed at once, under load. No acknowledged file is lost, and all replicas
// converge.
func TestKillAllUnderLoad(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	l := library(t, c)
	x := newLibraryLoad(t, l, "load", 16)
	for round := range 3 {
		stop := x.start(t, l, 32)
		x.progress(t, 600)
		var kills sync.WaitGroup
		for _, n := range c.Nodes() {
			kills.Go(n.Kill)
		}
		kills.Wait()
		require.NoError(t, c.Start(t.Context()))
		stop()
		files := x.verify(t, l)
		t.Logf("round %d: %d files acknowledged and there, %d unknown, %d failed", round, files,
			x.unknown.Load(), x.failed.Load())
	}
	if x.failed.Load() > 0 {
		t.Fatalf("%d operations failed, though the cluster came back in time: %v", x.failed.Load(), *x.cause.Load())
	}
	replicasEqual(t, c, l, eggs.Groups)
	x.remove(t, c)
	nothingIsLeft(t, c, mount(t, c))
}

// TestFailover: one of three nodes is killed or paused. No operation fails, and operations resume after the failover.
func TestFailover(t *testing.T) {
	t.Parallel()
	c := startInMemory(t, 3)
	l := library(t, c)
	var loads []*libraryLoad
	for _, how := range []string{"SIGKILL", "SIGSTOP"} {
		x := newLibraryLoad(t, l, how, 16)
		loads = append(loads, x)
		stop := x.start(t, l, 16)
		x.progress(t, 200)
		n := c.Node(2)
		if how == "SIGKILL" {
			n.Kill()
		} else {
			n.Pause()
		}
		id := nodeAt(t, l, n.Addr)
		wait.Until(t, "other nodes lead all shards", func() bool { return led(l, id) == 0 })
		x.progress(t, 200)
		if how == "SIGKILL" {
			startNode(t, n)
		} else {
			n.Resume()
		}
		x.progress(t, 200)
		stop()
		files := x.verify(t, l)
		t.Logf("%s: %d files, %d unknown, %d failed; the longest call took %s", how, files, x.unknown.Load(),
			x.failed.Load(), time.Duration(x.worst.Load()).Round(time.Millisecond))
		if x.failed.Load() > 0 {
			t.Fatalf("%s: %d operations failed: %v", how, x.failed.Load(), *x.cause.Load())
		}
	}
	for _, x := range loads {
		x.remove(t, c)
	}
	nothingIsLeft(t, c, mount(t, c))
}
