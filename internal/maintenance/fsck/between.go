package fsck

import (
	"cmp"
	"fmt"
	"slices"

	"eggsfs/wire"
)

// Between returns the faults between groups, given surveys of all shards and of the coordinator as of one moment at
// which no transaction was in progress. Run takes such surveys itself; this is for a simulation, which has all groups
// in memory.
func Between(shards, coordinator []*wire.Survey) []*wire.Fault {
	t := newTree(nil)
	t.epochs.shards = 0 // a simulation has only those that it uses
	for _, s := range shards {
		if t.take(s); s.Epoch != 0 {
			t.epochs.shards++
		}
	}
	for _, s := range coordinator {
		t.takeParents(s)
	}
	var all []*wire.Fault
	for w := range mismatches(t.check()) {
		text := w.what.what + ": " + fmt.Sprintf(w.what.format, w.what.about(w)...)
		all = append(all, &wire.Fault{Invariant: w.what.invariant, Text: text})
	}
	slices.SortFunc(all, func(a, b *wire.Fault) int {
		return cmp.Or(cmp.Compare(a.Invariant, b.Invariant), cmp.Compare(a.Text, b.Text))
	})
	return all
}
