package node

import (
	"testing"

	"eggsfs/wire"
)

// TestWhatGrows: without space for the log, requests that create something are refused, and those that remove or
// complete something are not.
func TestWhatGrows(t *testing.T) {
	one := func(v *wire.Verb) *wire.ShardRequest { return &wire.ShardRequest{Verbs: []*wire.Verb{v}} }
	for _, x := range []struct {
		r    *wire.ShardRequest
		want bool
	}{
		{one(&wire.Verb{Verb: &wire.Verb_Construct{}}), true},
		{one(&wire.Verb{Verb: &wire.Verb_AddInline{}}), true},
		{one(&wire.Verb{Verb: &wire.Verb_InitiateSpan{}}), true},
		{one(&wire.Verb{Verb: &wire.Verb_Unlink{}}), false},
		{one(&wire.Verb{Verb: &wire.Verb_LinkFile{}}), false},
		{one(&wire.Verb{Verb: &wire.Verb_SetPolicy{}}), false},
		{one(&wire.Verb{Verb: &wire.Verb_RemoveSpan{}}), false},
		{&wire.ShardRequest{Steps: []*wire.ShardRequest{one(&wire.Verb{Verb: &wire.Verb_CreateDirectory{}})}}, false},
	} {
		if got := shardGrows(x.r); got != x.want {
			t.Errorf("%v: %v, want %v", x.r, got, x.want)
		}
	}
}

// TestMajorityShortOfSpace: one node without space does not stop a group, but a majority does.
func TestMajorityShortOfSpace(t *testing.T) {
	for _, x := range []struct {
		voters []uint64
		short  []uint64
		want   int
	}{
		{[]uint64{1}, nil, 0},
		{[]uint64{1}, []uint64{1}, 1},
		{[]uint64{1, 2, 3}, []uint64{1}, 0},
		{[]uint64{1, 2, 3}, []uint64{1, 3}, 2},
		{[]uint64{1, 2, 3}, []uint64{4, 5}, 0},
		{[]uint64{1, 2}, []uint64{2}, 1},
		{nil, []uint64{2}, 0},
	} {
		short := map[uint64]bool{}
		for _, s := range x.short {
			short[s] = true
		}
		if got := countShort(x.voters, short); got != x.want {
			t.Errorf("voters %v, short %v: %d, want %d", x.voters, x.short, got, x.want)
		}
	}
}
