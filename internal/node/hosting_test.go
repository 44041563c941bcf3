package node

import (
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestLateHostRequests: a late request must neither delete a replica nor give a voter an empty one. Both would make a
// voter forget its votes.
func TestLateHostRequests(t *testing.T) {
	id := &datadir.Identity{Node: eggs.NodeID(1).String(), Groups: []int{3}, Hosted: map[int]uint64{3: 20}}
	facts := &wire.Facts{Groups: []*wire.PutReplicas{{Group: 4, Voters: []uint64{1, 2}, Version: 30}}}
	for _, r := range []*wire.HostGroup{
		{Groups: []uint32{3}, Drop: true},
		{Groups: []uint32{3}, Drop: true, Version: 19},
		{Groups: []uint32{3}, Drop: true, Version: 20},
		{Groups: []uint32{4}, Version: 29},
	} {
		if add, drop, err := toHost(id, r, facts); eggs.KindOf(err) != eggs.Stale || len(add)+len(drop) > 0 {
			t.Errorf("%v: starts %v, drops %v, error %v", r, add, drop, err)
		}
	}
}

// TestDropAsksLeader: the record can be wrong after a late request of a deposed placer. A node that the group still has
// as a voter keeps its replica even if the record does not name it.
func TestDropAsksLeader(t *testing.T) {
	const group, absent = 3, 99
	n := startNode(t, Config{BlockServices: -1})
	for _, r := range []*wire.CdcRequest{
		{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{
			Node: &wire.NodeFact{Id: absent, Address: "127.0.0.1:0", Roles: RoleMeta},
		}}},
		{Op: &wire.CdcRequest_PutReplicas{PutReplicas: &wire.PutReplicas{Group: group, Voters: []uint64{absent}}}},
	} {
		require.NoError(t, n.record(t.Context(), r))
	}
	drop := &wire.HostGroup{Groups: []uint32{group}, Drop: true, Version: n.replicas.cdcState.Facts().Version}
	err := n.hostGroups(t.Context(), drop)
	if eggs.KindOf(err) != eggs.Stale || n.replicas.Group(group) == nil || !slices.Contains(n.dir.Identity().Groups, group) {
		t.Errorf("the only voter was asked to drop its replica: error %v, replica kept: %t", err, n.replicas.Group(group) != nil)
	}
}

// TestDroppedCoordinator: a node that has dropped its replica of the coordinator does not admit keys by that replica's
// list, which misses later revocations. Nor does it fall back to older facts.
func TestDroppedCoordinator(t *testing.T) {
	needs.Time(t)
	n := startNode(t, Config{BlockServices: -1})
	keyFor(t, n, auth.Client, "mount")
	who := auth.Identity{Role: auth.Client, Key: auth.KeyID(n.replicas.cdcState.Keys()[0].Id), Name: "mount"}
	require.NoError(t, n.newKeyList().admit(who))
	before := n.router.Facts().Version
	require.NoError(t, n.replicas.drop(eggs.CDCGroup))
	if err := n.newKeyList().admit(who); eggs.KindOf(err) != eggs.Unavailable {
		t.Errorf("no coordinator can confirm the key: %v", err)
	}
	if now := n.router.Facts().Version; now < before {
		t.Errorf("the facts went back from version %d to %d", before, now)
	}
}
