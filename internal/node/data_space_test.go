package node

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestDataSpace: names and small files once filled the file systems of log and state on all nodes at the same time,
// and then nothing could be removed any more. Tiny file systems, and those with blocks up to the reserve, must go on
// serving.
func TestDataSpace(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, x := range []struct {
		what            string
		dataSpace       dataSpace
		reserve         uint64
		short, reported bool
	}{
		{"an SSD of its own with free space", dataSpace{free: 50 * gib, capacity: 200 * gib, own: true}, gib, false, false},
		{"a tenth is left of it", dataSpace{free: 20 * gib, capacity: 200 * gib, own: true}, gib, false, true},
		{"a tenth is left, and blocks are on it", dataSpace{free: 20 * gib, capacity: 200 * gib}, gib, false, false},
		{"blocks are at the reserve", dataSpace{free: gib, capacity: 200 * gib}, gib, false, false},
		{"half of the reserve is used up", dataSpace{free: gib/2 - 1, capacity: 200 * gib}, gib, true, true},
		{"a tiny file system with a tenth left", dataSpace{free: 20 * mib, capacity: 200 * mib}, gib, false, false},
		{"a tiny file system with less than a twentieth", dataSpace{free: 9 * mib, capacity: 200 * mib}, gib, true, true},
		{"a test with a small reserve", dataSpace{free: 9 * mib, capacity: 200 * mib}, mib, false, false},
		{
			"a snapshot did not fit",
			dataSpace{free: 9 * gib, capacity: 20 * gib, oversized: []eggs.GroupID{7}},
			gib, false, true,
		},
		{"unknown space", dataSpace{}, gib, false, false},
	} {
		if got := x.dataSpace.short(x.reserve); got != x.short {
			t.Errorf("%s: short %v, want %v", x.what, got, x.short)
		}
		if got := x.dataSpace.problem("n", "/srv", x.reserve) != nil; got != x.reported {
			t.Errorf("%s: reported %v, want %v", x.what, got, x.reported)
		}
	}
}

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
