package recovery

import (
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/scenario"
	"eggsfs/wire"
)

// TestRepair: after a drain nothing is left on a disk. The scrub finds and repairs damaged blocks that nobody has read. A
// disk whose folder was emptied is absent after the set time, and its blocks are rebuilt, though a node that repairs is
// killed meanwhile. Then `eggs explain` says that every file has its full redundancy, and no block is left over.
func TestRepair(t *testing.T) {
	t.Parallel()
	// At this rate the nodes' own scrub never reaches a block of more than 1 MiB.
	c := scenario.StartInMemory(t, 3, "--gc-interval", "2s", "--repair-rate", "4MiB", "--scrub-rate", "1")
	o := scenario.Library(t, c)
	mnt := scenario.Mount(t, c)
	src := t.TempDir()
	scenario.Sh(t, `for i in $(seq 40); do head -c $((i * 15000)) /dev/urandom >%[1]s/f$i; done
		head -c 6000000 /dev/urandom >%[1]s/big; cp -a %[1]s/. %[2]s/`, src, mnt)
	scenario.FullAgain(t, c, wait.Limit)

	drained, folder := scenario.ADisk(t, o, c.Node(0), scenario.FullestDisk(t, c.Node(0)))
	n := len(scenario.BlocksBelow(t, folder))
	if n == 0 {
		t.Fatal("nothing is on the disk that is to be drained")
	}
	began := time.Now()
	scenario.Fact(t, o, &wire.CdcRequest{Op: &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{
		Disk: &wire.DiskFact{Id: uint64(drained), Draining: true}, Mask: 2,
	}}})
	wait.Until(t, "the drained disk is empty", func() bool { return len(scenario.BlocksBelow(t, folder)) == 0 })
	t.Logf("%d blocks drained in %s", n, time.Since(began).Round(time.Millisecond))
	scenario.Run(t, c, "migrate")

	big, err := o.Walk(t.Context(), "/big")
	require.NoError(t, err)
	flipOneBlockOfEach(t, c, spansOfFile(t, o, big.ID))
	if out := scenario.Run(t, c, "-o", "json", "scrub"); !strings.Contains(out, `"bad": 1,`) ||
		!strings.Contains(out, `"mended": 1,`) {
		t.Errorf("one block was corrupted; scrub says %s", out)
	}
	scenario.Sh(t, "diff -r %s %s", src, mnt)

	retireAfter := func(d time.Duration) {
		setting := &wire.PutCluster{RetireAfterNs: int64(d)}
		scenario.Fact(t, o, &wire.CdcRequest{Op: &wire.CdcRequest_PutCluster{PutCluster: setting}})
	}
	retireAfter(5 * time.Second)
	name := scenario.FullestDisk(t, c.Node(2))
	emptied, folder := scenario.ADisk(t, o, c.Node(2), name)
	n = len(scenario.BlocksBelow(t, folder))
	began = time.Now()
	scenario.Sh(t, "find %s -mindepth 1 -delete", folder)
	scenario.WaitOutput(t, c, "is absent", "events")
	t.Logf("the disk was absent %s after it was emptied", time.Since(began).Round(time.Millisecond))
	retireAfter(time.Hour) // or a slow restart rebuilds the node's disks
	c.Node(1).Kill()
	require.NoError(t, c.Start(t.Context()))
	scenario.FullAgain(t, c, wait.Limit)
	t.Logf("full redundancy of %d lost blocks %s after the disk was emptied", n, time.Since(began).Round(time.Millisecond))
	scenario.WaitFile(t, c.Node(2).Data+"/node.json", `"absent": true`) // a starting node knows it from there only
	require.NoError(t, c.Node(2).Stop())
	require.NoError(t, c.Start(t.Context()))
	if d, _ := scenario.ADisk(t, o, c.Node(2), name); d == emptied {
		t.Errorf("no new disk took the place of disk %s, which is absent and empty", emptied)
	}
	scenario.WaitOutput(t, c, "replaced by a new disk", "disk", "list", "--all")
	scenario.Sh(t, "diff -r %s %s", src, mnt)
	scenario.Run(t, c, "check")
	scenario.NothingIsLeft(t, c, mnt)
}

// TestSpreadAgain: files that are written while one of three nodes is down have all their blocks on the two others. When
// the node is back, `eggs explain` reports less than full redundancy until the blocks are spread over all three nodes.
// Then any one node may be lost.
func TestSpreadAgain(t *testing.T) {
	t.Parallel()
	c := scenario.StartInMemory(t, 3, "--gc-interval", "2s")
	mnt := scenario.Mount(t, c)
	src := t.TempDir()
	c.Node(2).Kill()
	scenario.Sh(t, `for i in $(seq 8); do head -c $((i * 200000)) /dev/urandom >%[1]s/f$i; done
		head -c 20000 /dev/urandom >%[1]s/small; cp -a %[1]s/. %[2]s/`, src, mnt)
	require.NoError(t, c.Start(t.Context()))
	took := scenario.FullAgain(t, c, wait.Limit)
	t.Logf("full redundancy %s after the node was back", took.Round(time.Millisecond))
	scenario.WaitOutput(t, c, "spans again over the", "events")
	c.Node(1).Kill()
	scenario.Sh(t, "diff -r %s %s", src, scenario.Mount(t, c)) // another mount: the first one has the files in memory
	require.NoError(t, c.Start(t.Context()))
	scenario.NothingIsLeft(t, c, mnt)
}
