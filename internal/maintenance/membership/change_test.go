package membership

import (
	"errors"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRemoveNodeWithRetiredDisks: the disks of a node that is down are retired after an hour. The node was then removed
// as if nothing depended on it, although starting it would have brought the files back.
func TestRemoveNodeWithRetiredDisks(t *testing.T) {
	policy := memcluster.Policy(0, 0)
	policy.Span.Classes = []*wire.SpanClass{{MaxSize: 64 << 10, D: 1}}
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, policy)
	spans, _, err := c.BlockSpans(t.Context(), memcluster.Put(t, c, eggs.Root, "f", 20_000), 0)
	require.NoError(t, err)
	disk := spans[0].Blocks[0].Disk
	node := &wire.NodeFact{Id: uint64(w.Disk(eggs.DiskID(disk)).Node.ID)}
	facts := &wire.Facts{
		Version: 1, Protocol: wire.MaxVersion, Disks: []*wire.DiskFact{{Id: disk, Node: node.Id, Retired: true}},
	}
	v := FromStatus(c, &client.ClusterStatus{Nodes: []*wire.NodeStatus{{Facts: facts}}})
	for reason, err := range map[Reason]error{
		LosesFiles:        v.DeclareNodeLost(t.Context(), node, LossOptions{}),
		NeedsRetiredDisks: v.RemoveNode(t.Context(), node),
	} {
		if reasonOf(err) != reason || eggs.KindOf(err) != eggs.Conflict ||
			!strings.Contains(err.Error(), "1 file (20 KiB) would be lost") {
			t.Errorf("%v; want a refusal for reason %d that counts the file", err, reason)
		}
	}
}

// reasonOf returns the reason of a refusal, or 0.
func reasonOf(err error) Reason {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r.Reason
	}
	return 0
}

// TestRefusalsFromFacts: a change that endangers a majority is refused before any request is sent (the view has no
// client), even if the operator accepts data loss.
func TestRefusalsFromFacts(t *testing.T) {
	node := &wire.NodeFact{Id: 3}
	drain := func(v *View) error { return v.DrainNode(t.Context(), node, false) }
	undo := func(v *View) error { return v.UndrainNode(t.Context(), node) }
	remove := func(v *View) error { return v.RemoveNode(t.Context(), node) }
	lose := func(v *View) error { return v.DeclareNodeLost(t.Context(), node, LossOptions{AcceptDataLoss: true}) }
	for _, x := range []struct {
		name       string
		responding []uint64
		stale      bool
		change     func(*View) error
		want       Reason
	}{
		{"drain one of three", []uint64{1, 2, 3}, false, drain, TooFewNodes},
		{"remove a voter", []uint64{1, 2, 3}, false, remove, HoldsReplicas},
		{"lose a node that responds", []uint64{1, 2, 3}, false, lose, StillResponds},
		{"lose a node while another is down", []uint64{1}, false, lose, LosesMajority},
		{"cancel a drain without a coordinator", []uint64{1, 2}, true, undo, NoCoordinator},
		{"remove without a coordinator", []uint64{1, 2}, true, remove, NoCoordinator},
		{"lose a node without a coordinator", []uint64{1, 2}, true, lose, NoCoordinator},
	} {
		v := threeNodes()
		v.Stale, v.Facts.Replicas, v.responding = x.stale, 3, map[uint64]*wire.NodeStatus{}
		for _, n := range v.status.Nodes {
			v.Facts.Nodes = append(v.Facts.Nodes, &wire.NodeFact{Id: n.Id, Roles: 1})
		}
		for _, id := range x.responding {
			v.responding[id] = v.status.Nodes[id-1]
		}
		if err := x.change(v); reasonOf(err) != x.want {
			t.Errorf("%s: %v, want reason %d", x.name, err, x.want)
		}
	}
}

// TestLossRefusal: a loss is acceptable only if the files were counted, and all of them can be rebuilt now.
func TestLossRefusal(t *testing.T) {
	one := repair.Tally{Files: 1}
	for want, loss := range map[Reason]Loss{
		0:               {Cost: repair.OutageCost{Degraded: one}},
		BlocksRebuild:   {Cost: repair.OutageCost{Unreadable: one}},
		LosesFiles:      {Cost: repair.OutageCost{Lost: one, Unreadable: one}},
		FilesNotCounted: {Uncounted: eggs.Timeout},
	} {
		if err := loss.refusal(eggs.DiskID(1)); reasonOf(err) != want {
			t.Errorf("%+v: %v, want reason %d", loss, err, want)
		}
	}
}
