package main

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
	m := &members{
		facts: &wire.Facts{}, status: &client.ClusterStatus{}, disks: map[uint64]*wire.DiskStatus{},
		responding: map[uint64]*wire.NodeStatus{node.Id: {Ready: true}},
	}
	for _, d := range w.Disks() {
		m.facts.Disks = append(m.facts.Disks, &wire.DiskFact{Id: uint64(d.ID), Node: node.Id})
		m.disks[uint64(d.ID)] = &wire.DiskStatus{}
	}
	if state := m.listedNode(t.Context(), c, node).State; state != "drained" {
		t.Fatalf("an empty node is %s: %s", state, m.leftOnNode(t.Context(), c, node).text)
	}
	_, err := c.Shard(t.Context(), 7,
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Name: "unwritten"}}},
		&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
			Size: 4096, D: 1, Stripes: 1, CellSize: 4096, BlockCrcs: []uint32{1}, StripeCrcs: []uint32{1}, Crc: 1,
		}}})
	require.NoError(t, err)
	for _, retired := range []bool{false, true} {
		for _, d := range m.facts.Disks {
			d.Retired = retired
		}
		if err := removeNode(t.Context(), &options{}, c, m, node); eggs.KindOf(err) != eggs.Conflict {
			t.Fatalf("retired %t: node remove: %v, want a refusal", retired, err)
		}
		if l := m.leftOnNode(t.Context(), c, node); l.n != 1 {
			t.Errorf("retired %t: node drain waits for %d files (%s), want 1", retired, l.n, l.text)
		}
		if state := m.listedNode(t.Context(), c, node).State; state != "draining" {
			t.Errorf("retired %t: node list says %s, want draining", retired, state)
		}
	}
}

// TestDrainNamesRestoreHold: after a restore no block is erased, so a drain waits until the operator confirms it.
func TestDrainNamesRestoreHold(t *testing.T) {
	c := memcluster.New(t, memcluster.Config{}).Client()
	for ends, held := range map[time.Duration]bool{time.Hour: true, -time.Hour: false} {
		facts := &wire.Facts{RetireAfterNs: -time.Now().Add(ends).UnixNano()}
		if why := drainWaitsFor(t.Context(), c, &members{facts: facts}, nil); strings.Contains(why, "retire-after") != held {
			t.Errorf("the hold ends in %v, and the drain says: %s", ends, why)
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
	m := &members{
		facts: &wire.Facts{Nodes: []*wire.NodeFact{node}, Disks: []*wire.DiskFact{
			{Id: uint64(failed), Node: node.Id, Draining: true}, {Id: uint64(sound), Node: node.Id, Draining: true},
		}},
		disks: map[uint64]*wire.DiskStatus{
			uint64(failed): {Blocks: 1, ReadOnly: "input/output error"}, uint64(sound): {Blocks: 1},
		},
		status: &client.ClusterStatus{}, responding: map[uint64]*wire.NodeStatus{node.Id: {Ready: true}},
	}
	want := func(disk int, left uint64, state string) drainLeft {
		t.Helper()
		f := m.facts.Disks[disk]
		l, err := leftOnDisk(ctx, c, m, eggs.DiskID(f.Id))
		if got := listedDisk(ctx, c, m, f).State; err != nil || l.n != left || got != state {
			t.Errorf("disk %d is %s with %d left (%v), want %s with %d", disk, got, l.n, err, state, left)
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
	if why := want(1, 1, "draining").slow(); !strings.Contains(why, "which disk "+failed.String()+" can't do") {
		t.Errorf("the drain of the other disk says: %s", why)
	}
	node.Draining = true
	if l := m.leftOnNode(ctx, c, node); l.n != 0 {
		t.Errorf("the drain of the node waits: %s", l.text)
	}
}
