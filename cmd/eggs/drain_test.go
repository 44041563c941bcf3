package main

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestDrainWaitsUntilRemovable: a writer was assigned a block and died before it wrote it. The disk is empty, but
// 'node remove' refuses, so 'node drain' must not end.
func TestDrainWaitsUntilRemovable(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, node := w.Client(), &wire.NodeFact{Id: 1}
	m := &members{facts: &wire.Facts{}, status: &client.ClusterStatus{}, disks: map[uint64]*wire.DiskStatus{}}
	for _, d := range w.Disks() {
		m.facts.Disks = append(m.facts.Disks, &wire.DiskFact{Id: uint64(d.ID), Node: node.Id})
		m.disks[uint64(d.ID)] = &wire.DiskStatus{}
	}
	if l := m.leftOnNode(t.Context(), c, node); l.n != 0 {
		t.Fatalf("an empty node has %s", l.text)
	}
	_, err := c.Shard(t.Context(), 7,
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{Name: "unwritten"}}},
		&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
			Size: 4096, D: 1, Stripes: 1, CellSize: 4096, BlockCrcs: []uint32{1}, StripeCrcs: []uint32{1}, Crc: 1,
		}}})
	require.NoError(t, err)
	if err := removeNode(t.Context(), &options{}, c, m, node); eggs.KindOf(err) != eggs.Conflict {
		t.Fatalf("node remove: %v, want a refusal", err)
	}
	if l := m.leftOnNode(t.Context(), c, node); l.n != 1 {
		t.Errorf("node drain waits for %d files (%s), want 1", l.n, l.text)
	}
}
