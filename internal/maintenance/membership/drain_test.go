package membership

import (
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestDrainWaitsUntilRemovable: a writer was assigned a block and died before it wrote it. The disk is empty, but
// 'node remove' refuses, so 'node drain' must not end, and 'node list' must not say "drained". That also holds for a
// retired disk that is still served.
func TestDrainWaitsUntilRemovable(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, node := w.Client(), &wire.NodeFact{Id: 1, Draining: true}
	v := &View{
		client: c, Facts: &wire.Facts{}, status: &client.ClusterStatus{}, served: map[uint64]*wire.DiskStatus{},
		responding: map[uint64]*wire.NodeStatus{node.Id: {Ready: true}},
	}
	for _, d := range w.Disks() {
		v.Facts.Disks = append(v.Facts.Disks, &wire.DiskFact{Id: uint64(d.ID), Node: node.Id})
		v.served[uint64(d.ID)] = &wire.DiskStatus{}
	}
	if state := v.NodeState(t.Context(), node); state != "drained" {
		t.Fatalf("an empty node is %s: %s", state, v.NodeRemainder(t.Context(), node).Summary)
	}
	_, err := c.Shard(t.Context(), 7,
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Name: "unwritten"}}},
		&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
			Size: 4096, D: 1, Stripes: 1, CellSize: 4096, BlockCrcs: []uint32{1}, StripeCrcs: []uint32{1}, Crc: 1,
		}}})
	require.NoError(t, err)
	for _, retired := range []bool{false, true} {
		for _, d := range v.Facts.Disks {
			d.Retired = retired
		}
		if err := v.RemoveNode(t.Context(), node); eggs.KindOf(err) != eggs.Conflict {
			t.Fatalf("retired %t: node remove: %v, want a refusal", retired, err)
		}
		if l := v.NodeRemainder(t.Context(), node); l.Count != 1 {
			t.Errorf("retired %t: node drain waits for %d files (%s), want 1", retired, l.Count, l.Summary)
		}
		if state := v.NodeState(t.Context(), node); state != "draining" {
			t.Errorf("retired %t: node list says %s, want draining", retired, state)
		}
	}
}

// TestDrainNamesRestoreHold: after a restore no block is erased, so a drain waits until the operator confirms it.
func TestDrainNamesRestoreHold(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	for ends, held := range map[time.Duration]bool{time.Hour: true, -time.Hour: false} {
		facts := &wire.Facts{RetireAfterNs: -time.Now().Add(ends).UnixNano()}
		d, err := (&View{client: c, Facts: facts, status: &client.ClusterStatus{}}).DrainDelay(t.Context(), nil)
		if err != nil || strings.Contains(d.Hold, "retire-after") != held {
			t.Errorf("the hold ends in %v, and the drain waits for %+v, %v", ends, d, err)
		}
	}
}

// TestDrainOfReadOnlyDisk: the drain waited for ever for the erasure of the blocks that it had moved. It must end when
// no file needs the disk, and not before. The drain of another disk names the one that keeps its garbage.
func TestDrainOfReadOnlyDisk(t *testing.T) {
	ctx, w := t.Context(), memcluster.New(t, memcluster.Config{})
	c, node := w.Client(), &wire.NodeFact{Id: 1}
	spans, _, err := c.BlockSpans(ctx, memcluster.Put(t, c, eggs.Root, "f", 20_000), 0)
	require.NoError(t, err)
	failed, sound := eggs.DiskID(spans[0].Blocks[0].Disk), eggs.DiskID(spans[0].Blocks[1].Disk)
	v := &View{
		client: c, Facts: &wire.Facts{Nodes: []*wire.NodeFact{node}, Disks: []*wire.DiskFact{
			{Id: uint64(failed), Node: node.Id, Draining: true}, {Id: uint64(sound), Node: node.Id, Draining: true},
		}},
		served: map[uint64]*wire.DiskStatus{
			uint64(failed): {Blocks: 1, ReadOnly: "input/output error"}, uint64(sound): {Blocks: 1},
		},
		status: &client.ClusterStatus{}, responding: map[uint64]*wire.NodeStatus{node.Id: {Ready: true}},
	}
	want := func(disk int, left uint64, state string) Remainder {
		t.Helper()
		f := v.Facts.Disks[disk]
		l, err := v.DiskRemainder(ctx, eggs.DiskID(f.Id))
		if got := v.DiskState(ctx, f); err != nil || l.Count != left || got != state {
			t.Errorf("disk %d is %s with %d left (%v), want %s with %d", disk, got, l.Count, err, state, left)
		}
		return l
	}
	want(0, 1, "draining")
	w.SetDisk(ctx, c, failed, "draining")
	w.SetDisk(ctx, c, sound, "draining")
	worker := repair.NewWorker(c, repair.WorkerConfig{})
	err = repair.NewScheduler(c, repair.AllShards{}, worker, repair.SchedulerConfig{}).Once(ctx, nil)
	require.NoError(t, err)
	want(0, 0, "drained")
	if d, err := v.DrainDelay(ctx, want(1, 1, "draining").Disks); err != nil || !d.Erasing {
		t.Errorf("the drain of the other disk waits for %+v, %v", d, err)
	}
	node.Draining = true
	if l := v.NodeRemainder(ctx, node); l.Count != 0 {
		t.Errorf("the drain of the node waits: %s", l.Summary)
	}
}

// TestDrainNamesMissingDisks: with one dead disk, a drain advised giving up the whole node.
func TestDrainNamesMissingDisks(t *testing.T) {
	node := &wire.NodeFact{Id: 1, Draining: true}
	disks := []*wire.DiskFact{{Id: 7, Node: 1}, {Id: 8, Node: 1}, {Id: 9, Node: 1, Retired: true}}
	v := &View{
		Facts: &wire.Facts{Disks: disks}, status: &client.ClusterStatus{}, served: map[uint64]*wire.DiskStatus{7: {}},
		responding: map[uint64]*wire.NodeStatus{node.Id: {Ready: true}},
	}
	if r := v.NodeRemainder(t.Context(), node); len(r.Missing) != 1 || r.Missing[0] != 8 {
		t.Errorf("a node with a dead disk: %+v", r)
	}
	clear(v.responding)
	if r := v.NodeRemainder(t.Context(), node); !r.Unserved || r.Missing != nil {
		t.Errorf("a node that is down: %+v", r)
	}
}
