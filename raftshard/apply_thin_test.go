package raftshard

import (
	"fmt"
	"maps"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestLongHistory: a listing shows part of a name's history when that is very long, and all other names.
func TestLongHistory(t *testing.T) {
	b := newBench(t)
	for i := range 6 {
		b.do(t, b.create(t, fmt.Sprint(i), []byte("x"))...)
		b.do(t, b.create(t, fmt.Sprint(i), []byte("x"))...)
	}
	const n = maxHistory + 500
	for done := 0; done < n; done += MaxVerbs {
		swaps := make([]*wire.Verb, min(MaxVerbs, n-done))
		for i := range swaps {
			swaps[i] = &wire.Verb{Verb: &wire.Verb_Rename{Rename: &wire.Rename{
				Dir: uint64(eggs.Root), From: "1", To: "4", Exchange: true,
			}}}
		}
		b.do(t, swaps...)
	}
	for _, back := range []bool{false, true} {
		edges := map[string]int{}
		for after, end := uint64(0), false; !end; {
			a, err := b.s.Query(t.Context(), &wire.ShardQuery{
				Shard: uint32(b.shard),
				Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{
					Dir: uint64(eggs.Root), After: after, Limit: 1, Back: back,
				}},
			})
			if err != nil || a.Error != nil {
				t.Fatal(err, a)
			}
			for _, e := range a.GetListSnapshots().Edges {
				edges[e.Name]++
			}
			after, end = a.GetListSnapshots().Next, a.GetListSnapshots().End
		}
		want := map[string]int{"0": 2, "1": maxHistory + 1, "2": 2, "3": 2, "4": maxHistory + 1, "5": 2} // with the current one
		if !maps.Equal(edges, want) {
			t.Errorf("back %v: %v edges, want %v", back, edges, want)
		}
	}
}
