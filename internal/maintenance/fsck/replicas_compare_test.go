package fsck

import (
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestCompareWaitsForAllReplicas: the operator is told to replace the node that differs from the others, so two
// replicas that differ are not enough while a third can be asked. If it never answers, the difference is still a fault.
func TestCompareWaitsForAllReplicas(t *testing.T) {
	const group, entry, good, bad = 5, 9, 0xbb, 0xaa
	answer := func(node eggs.NodeID, index uint64, hash uint32) sum {
		return sum{&wire.GroupHash{Group: group, Index: index, Hash: hash}, node}
	}
	const partial = "; only 2 of 3 replicas were compared, so run fsck again"
	oneAhead := []sum{answer(1, entry+1, 0), answer(2, entry, good), answer(3, entry, bad)}
	all := []sum{answer(1, entry, good), answer(2, entry, good), answer(3, entry, bad)}
	n1, n2, n3 := eggs.NodeID(1).String(), eggs.NodeID(2).String(), eggs.NodeID(3).String()
	for want, tries := range map[string][][]sum{
		"000000bb at node " + n1 + " and " + n2 + ", 000000aa at node " + n3: {oneAhead, all},
		"000000aa at node " + n3 + ", 000000bb at node " + n2 + partial:      {oneAhead, nil},
	} {
		r := &replicas{
			k: &check{report: &Report{}}, left: map[uint32]uint64{group: 0}, differ: map[uint32]difference{},
			held: map[uint32][]eggs.NodeID{group: {1, 2, 3}}, entry: map[uint32]uint64{group: entry},
		}
		for i, sums := range tries {
			if len(r.left) == 0 {
				t.Fatalf("the group is not asked again after try %d", i)
			}
			r.sums = map[uint32][]sum{group: sums}
			r.compare(group)
		}
		r.report()
		got := r.k.report
		if len(got.Faults) != 1 || got.Faults[0].Count != 1 || !strings.HasSuffix(got.Faults[0].Examples[0], want) ||
			len(got.Notes)+len(got.Unchecked) > 0 || got.Faults[0].tied != strings.HasSuffix(want, partial) {
			t.Errorf("faults %+v, notes %q; want %q", got.Faults, got.Notes, want)
		}
	}
}

// TestCompareCatchesBusyGroup: a narrow miss must not make the next try ask for a nearer entry.
func TestCompareCatchesBusyGroup(t *testing.T) {
	const group, reported = 5, 100
	r := &replicas{left: map[uint32]uint64{group: 0}, held: map[uint32][]eggs.NodeID{group: {1, 2}}}
	// The group applies this many entries between its status and the request for a checksum.
	for _, applied := range [replicaTries]uint64{4, 9, 3, 3, 3, 3} {
		entry := reported + r.left[group]
		hash := &wire.GroupHash{Group: group, Index: max(entry, reported+applied)}
		r.entry, r.sums = map[uint32]uint64{group: entry}, map[uint32][]sum{group: {{hash, 1}, {hash, 2}}}
		if r.compare(group); len(r.left) == 0 {
			return
		}
	}
	t.Errorf("the group was not compared in %d tries", replicaTries)
}
