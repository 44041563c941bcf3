package jepsen

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
	"eggsfs/wire"
)

// aDisk returns the id and the folder of one of a node's disks.
func aDisk(t *testing.T, o *client.Client, n *cluster.Node, folder string) (eggs.DiskID, string) {
	t.Helper()
	st, err := o.ClusterStatus(context.Background())
	require.NoError(t, err)
	for _, s := range st.Nodes {
		for _, d := range s.Disks {
			if d.Path == filepath.Join(n.Data, "blocks", folder) {
				return eggs.DiskID(d.Id), d.Path
			}
		}
	}
	t.Fatalf("node %d has no disk %s", n.Index+1, folder)
	return 0, ""
}

func fact(t *testing.T, o *client.Client, r *wire.CdcRequest) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := o.CDC(ctx, r)
	require.NoError(t, err)
}

// fullestDisk returns the name of the node's block folder with the most blocks. Any given one may have none.
func fullestDisk(t *testing.T, n *cluster.Node) string {
	t.Helper()
	folders, err := filepath.Glob(n.Data + "/blocks/*")
	require.NoError(t, err)
	return filepath.Base(slices.MaxFunc(folders, func(a, b string) int {
		return len(blocksBelow(t, a)) - len(blocksBelow(t, b))
	}))
}

// fullAgain waits until `eggs explain` reports full redundancy for every file, and returns how long that took.
func fullAgain(t *testing.T, c *cluster.Cluster, limit time.Duration) time.Duration {
	t.Helper()
	began := time.Now()
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		out, err := c.Eggs(ctx, "-o", "json", "explain", "-r", "/")
		cancel()
		var all []struct {
			Path string `json:"path"`
			Full bool   `json:"full_redundancy"`
		}
		bad := "explain: " + fmt.Sprint(err)
		if err == nil {
			require.NoError(t, json.Unmarshal([]byte(out), &all))
			bad = ""
			for _, x := range all {
				if !x.Full {
					bad = x.Path
				}
			}
		}
		if bad == "" && len(all) > 0 {
			return time.Since(began)
		}
		if time.Since(began) > limit {
			t.Fatalf("after %s: %s lacks full redundancy (of %d files)", limit, bad, len(all))
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// TestRepair: after a drain nothing is left on a disk. The scrub finds and repairs damaged blocks that nobody has read. A
// disk whose folder was emptied is absent after the set time, and its blocks are rebuilt, though a node that repairs is
// killed meanwhile. Then `eggs explain` says that every file has its full redundancy, and no block is left over.
func TestRepair(t *testing.T) {
	t.Parallel()
	// At this rate the nodes' own scrub never reaches a block of more than 1 MiB.
	c := startInMemory(t, 3, "--gc-interval", "2s", "--repair-rate", "4MiB", "--scrub-rate", "1")
	o := library(t, c)
	mnt := mount(t, c)
	src := t.TempDir()
	sh(t, `for i in $(seq 40); do head -c $((i * 15000)) /dev/urandom >%[1]s/f$i; done
		head -c 6000000 /dev/urandom >%[1]s/big; cp -a %[1]s/. %[2]s/`, src, mnt)
	fullAgain(t, c, wait.Limit)

	drained, folder := aDisk(t, o, c.Node(0), fullestDisk(t, c.Node(0)))
	n := len(blocksBelow(t, folder))
	if n == 0 {
		t.Fatal("nothing is on the disk that is to be drained")
	}
	began := time.Now()
	fact(t, o, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
		Disk: &wire.DiskFact{Id: uint64(drained), Draining: true}, Mask: 2,
	}}})
	wait.Until(t, "the drained disk is empty", func() bool { return len(blocksBelow(t, folder)) == 0 })
	t.Logf("%d blocks drained in %s", n, time.Since(began).Round(time.Millisecond))
	run(t, c, "migrate")

	big, err := o.Walk(t.Context(), "/big")
	require.NoError(t, err)
	flipOneBlockOfEach(t, c, spansOfFile(t, o, big.ID))
	if out := run(t, c, "-o", "json", "scrub"); !strings.Contains(out, `"bad": 1,`) ||
		!strings.Contains(out, `"mended": 1,`) {
		t.Errorf("one block was corrupted; scrub says %s", out)
	}
	sh(t, "diff -r %s %s", src, mnt)

	retireAfter := func(d time.Duration) {
		setting := &wire.PutCluster{RetireAfterNs: int64(d)}
		fact(t, o, &wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: setting}})
	}
	retireAfter(5 * time.Second)
	name := fullestDisk(t, c.Node(2))
	emptied, folder := aDisk(t, o, c.Node(2), name)
	n = len(blocksBelow(t, folder))
	began = time.Now()
	sh(t, "find %s -mindepth 1 -delete", folder)
	waitOutput(t, c, "is absent", "events")
	t.Logf("the disk was absent %s after it was emptied", time.Since(began).Round(time.Millisecond))
	retireAfter(time.Hour) // or a slow restart rebuilds the node's disks
	c.Node(1).Kill()
	require.NoError(t, c.Start(t.Context()))
	fullAgain(t, c, wait.Limit)
	t.Logf("full redundancy of %d lost blocks %s after the disk was emptied", n, time.Since(began).Round(time.Millisecond))
	waitFile(t, c.Node(2).Data+"/node.json", `"absent": true`) // a starting node knows it from there only
	require.NoError(t, c.Node(2).Stop())
	require.NoError(t, c.Start(t.Context()))
	if d, _ := aDisk(t, o, c.Node(2), name); d == emptied {
		t.Errorf("no new disk took the place of disk %s, which is absent and empty", emptied)
	}
	waitOutput(t, c, "replaced by a new disk", "disk", "list", "--all")
	sh(t, "diff -r %s %s", src, mnt)
	run(t, c, "check")
	nothingIsLeft(t, c, mnt)
}

// TestSpreadAgain: files that are written while one of three nodes is down have all their blocks on the two others. When
// the node is back, `eggs explain` reports less than full redundancy until the blocks are spread over all three nodes.
// Then any one node may be lost.
func TestSpreadAgain(t *testing.T) {
	t.Parallel()
	c := startInMemory(t, 3, "--gc-interval", "2s")
	mnt := mount(t, c)
	src := t.TempDir()
	c.Node(2).Kill()
	sh(t, `for i in $(seq 8); do head -c $((i * 200000)) /dev/urandom >%[1]s/f$i; done
		head -c 20000 /dev/urandom >%[1]s/small; cp -a %[1]s/. %[2]s/`, src, mnt)
	require.NoError(t, c.Start(t.Context()))
	took := fullAgain(t, c, wait.Limit)
	t.Logf("full redundancy %s after the node was back", took.Round(time.Millisecond))
	waitOutput(t, c, "spans again over the", "events")
	c.Node(1).Kill()
	sh(t, "diff -r %s %s", src, mount(t, c)) // another mount: the first one has the files in memory
	require.NoError(t, c.Start(t.Context()))
	nothingIsLeft(t, c, mnt)
}
