package raftshard

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// firstDisks chooses disks 1, 2 and so on.
type firstDisks struct{ noBlocks }

func (firstDisks) Choose(c BlockChoice) (disks []eggs.DiskID, _ error) {
	for i := range c.Parity.Blocks() {
		disks = append(disks, eggs.DiskID(i+1))
	}
	return disks, nil
}

// TestShapesFollowTopology: spans of an earlier version are indexed once after the upgrade, and again when a node gets
// another failure domain. A restart or another leader continues that pass, and does not begin one.
func TestShapesFollowTopology(t *testing.T) {
	b := newBenchAt(t, wire.LargeClusterVersion-1)
	version, facts := uint32(wire.LargeClusterVersion-1), &wire.Facts{}
	for i := range uint64(4) { // disks 1 and 2 are on one node
		facts.Disks = append(facts.Disks, &wire.DiskFact{Id: i + 1, Node: max(i, 1)})
	}
	restart := func() {
		b.g.machine = NewMachine(b.shard, b.s.key)
		b.g.mem.Reopen(b.g.machine)
		b.s = New(Config{
			Shard: b.shard, Group: b.g, Machine: b.g.machine, Blocks: firstDisks{},
			Version:  b.g.writeAt(func() uint32 { return version }),
			Topology: func() safety.Topology { return safety.NewTopology(facts, nil) },
		})
	}
	restart()
	const spans = 3
	for range spans {
		b.do(t, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
			&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
				Size: 1, D: 2, P: 2, Stripes: 1, CellSize: eggs.CellAlign, BlockCrcs: make([]uint32, 4), StripeCrcs: []uint32{0},
			}}})
	}
	expect := func(when string, steps, perDomain, perNode int) {
		t.Helper()
		n := 0
		for ; b.s.CountSafety(nil).Assess; n++ {
			b.do(t, &wire.Verb{Verb: &wire.Verb_AssessSpans{AssessSpans: &wire.AssessSpans{Limit: 1}}})
			restart()
		}
		var got [3]int
		if all := b.s.Shapes(); len(all.Shapes) == 1 && all.Counts[0] == spans {
			got = [3]int{n, safety.Shape(all.Shapes[0]).PerDomain(), safety.Shape(all.Shapes[0]).PerNode()}
		}
		view := b.g.Local()
		defer view.Close()
		if faults := Check(view, b.shard); got != [3]int{steps, perDomain, perNode} || len(faults) > 0 {
			t.Errorf("%s: %d steps, %v, faults %v", when, n, b.s.Shapes(), faults)
		}
	}
	if shapes := b.s.Shapes().Shapes; len(shapes) > 0 {
		t.Errorf("before the upgrade the shapes are %v", shapes)
	}
	version = wire.MaxVersion
	expect("after the upgrade", spans, 2, 2)
	restart()
	expect("after a restart", 0, 2, 2)
	facts.Nodes = []*wire.NodeFact{{Id: 1, Domain: "rack"}, {Id: 2, Domain: "rack"}}
	expect("two nodes share a domain", spans, 3, 2)
	facts.Disks = append(facts.Disks, &wire.DiskFact{Id: 5, Node: 9})
	expect("a node has joined", 0, 3, 2)

	shape := b.s.Shapes().Shapes[0]
	var files []uint64
	for v, end := (&wire.ListColocated{Shape: shape, Limit: 2}), false; !end; {
		a, err := b.s.Query(t.Context(), &wire.ShardQuery{
			Shard: uint32(b.shard), Query: &wire.ShardQuery_ListColocated{ListColocated: v},
		})
		require.NoError(t, err)
		page := a.GetListColocated().Spans
		files = append(files, page.Files...)
		v.After, end = files[len(files)-1], page.End
	}
	if len(files) != spans || !slices.IsSorted(files) {
		t.Errorf("listed %v", files)
	}
}

// tombstones counts the deleted keys that a machine's scans step over in a store that never compacts.
type tombstones struct {
	statestore.Tx
	*Machine
	deleted [][]byte
	passed  int
}

func (x *tombstones) Apply(tx statestore.Tx, e statestore.Entry) any {
	x.Tx = tx
	return x.Machine.Apply(x, e)
}

func (x *tombstones) Delete(k []byte) {
	if k[0] == tableSnapshot {
		x.deleted = append(x.deleted, bytes.Clone(k))
	}
	x.Tx.Delete(k)
}

func (x *tombstones) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	from, to := lo, hi
	x.Tx.Scan(lo, hi, reverse, func(k, v []byte) bool {
		more := f(k, v)
		if !more && reverse {
			from = bytes.Clone(k)
		} else if !more {
			to = bytes.Clone(k)
		}
		return more
	})
	for _, k := range x.deleted {
		if bytes.Compare(from, k) <= 0 && bytes.Compare(k, to) < 0 {
			x.passed++
		}
	}
}

// TestForgetIsLinear: each removal of a name's oldest version stepped over the tombstones of all earlier ones, so
// collecting a name that was created and deleted n times took time in proportion to n².
func TestForgetIsLinear(t *testing.T) {
	const versions = 100
	b := newBench(t)
	x := &tombstones{Machine: b.g.machine}
	b.g.mem.Reopen(x)
	for i := range versions {
		b.do(t, append(b.create(t, "lock", fmt.Append(nil, i)),
			&wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{Dir: uint64(eggs.Root), Name: "lock"}}})...)
	}
	a, err := b.s.Query(t.Context(), &wire.ShardQuery{Shard: uint32(b.shard), Query: &wire.ShardQuery_ListSnapshots{
		ListSnapshots: &wire.ListSnapshots{Dir: uint64(eggs.Root)},
	}})
	require.NoError(t, err)
	edges := a.GetListSnapshots().GetEdges()
	for _, e := range edges {
		b.do(t, &wire.Verb{Verb: &wire.Verb_RemoveSnapshotEdge{RemoveSnapshotEdge: &wire.RemoveSnapshotEdge{
			Dir: uint64(eggs.Root), Name: e.Name, Time: e.Time, Target: e.Target, Owned: e.Owned,
		}}})
	}
	if len(edges) != 2*versions || x.passed > 3*len(edges) {
		t.Errorf("removing %d edges stepped over %d tombstones", len(edges), x.passed)
	}
}
