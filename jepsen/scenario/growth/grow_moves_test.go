//go:build grow

package growth

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/scenario"
)

// diskOf returns which node serves a disk, "" while none does.
func diskOf(t *testing.T, o *client.Client, disk eggs.DiskID) string {
	t.Helper()
	st, err := o.ClusterStatus(context.Background())
	require.NoError(t, err)
	for _, s := range st.Nodes {
		for _, d := range s.Disks {
			if d.Id == uint64(disk) && d.Error == "" {
				return s.Address
			}
		}
	}
	return ""
}

// TestGrowMoves: under a load, a node moves to another address, and a disk to another node. Both keep their identity, and
// no block is rebuilt for that. Then a disk loses its content, and its blocks are rebuilt.
func TestGrowMoves(t *testing.T) {
	c := scenario.Start(t, 4, "--gc-interval", "2s", "--reserve", "1 MiB")
	o := scenario.Library(t, c)
	l := scenario.StartMountLoad(t, c, 20*time.Millisecond)
	time.Sleep(5 * time.Second)
	known := map[string]bool{}
	for _, n := range listNodes(t, c) {
		known[n.ID] = true
	}
	four := c.Node(3)
	require.NoError(t, four.Stop())
	addr, err := cluster.FreeAddr()
	require.NoError(t, err)
	four.Addr = addr
	require.NoError(t, four.Start())
	require.NoError(t, four.WaitReady(t.Context()))
	scenario.WaitHealthy(t, c)
	for _, n := range listNodes(t, c) {
		if !known[n.ID] {
			t.Errorf("a node changed its identity with its address: %+v", n)
		}
	}

	from, to := c.Node(1), c.Node(2)
	disk, folder := scenario.ADisk(t, o, from, "03")
	blocks := len(scenario.BlocksBelow(t, folder))
	if blocks == 0 {
		t.Fatal("nothing is on the disk that is to move")
	}
	require.NoError(t, from.Stop())
	moved := filepath.Join(filepath.Dir(to.Data), "moved")
	require.NoError(t, os.Rename(folder, moved))
	require.NoError(t, from.Start())
	require.NoError(t, from.WaitReady(t.Context()))
	require.NoError(t, to.Stop())
	own, err := filepath.Glob(filepath.Join(to.Data, "blocks", "*"))
	require.NoError(t, err)
	for _, path := range append(own, moved) {
		to.Args = append(to.Args, "--disk", path)
	}
	require.NoError(t, to.Start())
	require.NoError(t, to.WaitReady(t.Context()))
	for limit := time.Now().Add(cluster.ReadyLimit); diskOf(t, o, disk) != to.Addr; time.Sleep(200 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatalf("disk %s is served by %q, not by %s", disk, diskOf(t, o, disk), to.Addr)
		}
	}
	scenario.FullAgain(t, c, time.Minute)
	if len(scenario.BlocksBelow(t, moved)) == 0 {
		t.Errorf("none of the %d blocks of a disk that moved is used any more", blocks)
	}

	retireAfter(t, c, 5*time.Second)
	_, folder = scenario.ADisk(t, o, c.Node(0), "05")
	scenario.Sh(t, "find %s -mindepth 1 -delete", folder)
	began := time.Now()
	time.Sleep(6 * time.Second)
	scenario.FullAgain(t, c, time.Minute)
	t.Logf("every file has its full redundancy %s after a disk was emptied", time.Since(began).Round(time.Second))
	l.End()
	scenario.Run(t, c, "check")
	scenario.NothingIsLeft(t, c, l.One)
}
