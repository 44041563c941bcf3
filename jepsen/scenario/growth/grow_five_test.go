//go:build grow

package growth

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// leaderOf finds the node that leads a group.
func leaderOf(t *testing.T, c *cluster.Cluster, o *client.Client, group eggs.GroupID) *cluster.Node {
	t.Helper()
	for limit := time.Now().Add(cluster.ReadyLimit); time.Now().Before(limit); time.Sleep(50 * time.Millisecond) {
		st, err := o.ClusterStatus(context.Background())
		require.NoError(t, err)
		for _, s := range st.Nodes {
			for _, g := range s.Groups {
				if g.Group != uint32(group) || g.State != "leader" {
					continue
				}
				for _, n := range c.Nodes() {
					if n.Addr == s.Address {
						return n
					}
				}
			}
		}
	}
	t.Fatalf("nobody leads group %s", group)
	return nil
}

// waitVoters waits until this many nodes hold this many replicas each.
func waitVoters(t *testing.T, c *cluster.Cluster, nodes, replicas int) {
	t.Helper()
	var last []listedNode
	for limit := time.Now().Add(2 * cluster.ReadyLimit); time.Now().Before(limit); time.Sleep(200 * time.Millisecond) {
		last = listNodes(t, c)
		have := 0
		for _, n := range last {
			if n.Replicas == replicas {
				have++
			}
		}
		if have == nodes {
			return
		}
	}
	t.Fatalf("want %d replicas on each of %d nodes: %+v", replicas, nodes, last)
}

// TestGrowToFiveVoters: under load, the groups of five nodes grow from three to five voters while the placer's node is
// killed. Then files can be created while any two nodes are dead. Finally the groups shrink to three voters.
func TestGrowToFiveVoters(t *testing.T) {
	c := scenario.Start(t, 3, "--reserve", "1 MiB")
	l := scenario.StartMountLoad(t, c, 20*time.Millisecond)
	grow(t, c)
	grow(t, c)
	waitEven(t, c, 5)
	o := scenario.Library(t, c)
	began := time.Now()
	scenario.Run(t, c, "cluster", "set", "replicas=5")
	time.Sleep(500 * time.Millisecond)
	placer := leaderOf(t, c, o, eggs.CDCGroup)
	placer.Kill()
	require.NoError(t, placer.Start())
	require.NoError(t, placer.WaitReady(t.Context()))
	waitVoters(t, c, 5, eggs.Groups)
	waitEven(t, c, 5)
	t.Logf("five voters a group after %s, the placer's node killed in between",
		time.Since(began).Round(100*time.Millisecond))
	l.End()

	x := scenario.NewLibraryLoad(t, o, "two", 16)
	for _, i := range []int{1, 3} {
		c.Node(i).Kill()
	}
	stop := x.Start(t, o, 8)
	x.Progress(t, 500)
	stop()
	if files := x.Verify(t, o); x.Failed.Load()+x.Unknown.Load() > 0 {
		t.Errorf("with two of five nodes gone: %d files, %d failed, %d unknown", files, x.Failed.Load(),
			x.Unknown.Load())
	}
	require.NoError(t, c.Start(t.Context()))

	began = time.Now()
	scenario.Run(t, c, "cluster", "set", "replicas=3")
	waitVoters(t, c, 0, eggs.Groups)
	waitEven(t, c, 5)
	t.Logf("three again after %s", time.Since(began).Round(100*time.Millisecond))
	scenario.FullAgain(t, c, time.Minute)
	scenario.Run(t, c, "check")
	x.Remove(t, c)
	scenario.NothingIsLeft(t, c, l.One)
}

// TestGrowKillInTurn: five nodes are killed in turn, each when the one before is ready again. No writer sees an error.
func TestGrowKillInTurn(t *testing.T) {
	c := scenario.Start(t, 5, "--reserve", "1 MiB")
	mnt := scenario.Mount(t, c)
	var stop atomic.Bool
	var wg sync.WaitGroup
	data := make([]byte, 500_000)
	for w := range 12 {
		dir := filepath.Join(mnt, string(rune('a'+w)))
		require.NoError(t, os.Mkdir(dir, 0o755))
		wg.Go(func() {
			for i := 0; !stop.Load(); i++ {
				name := filepath.Join(dir, time.Now().Format("150405.000000000"))
				if err := os.WriteFile(name, data, 0o644); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for _, n := range c.Nodes() {
		time.Sleep(300 * time.Millisecond)
		n.Kill()
		scenario.StartNode(t, n)
	}
	stop.Store(true)
	wg.Wait()
	scenario.FullAgain(t, c, time.Minute)
	scenario.NothingIsLeft(t, c, mnt)
}
