package node

import (
	"context"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/blockswap"
	"eggsfs/wire"
)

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

// TestRepairNeedsNoDataSpace: repair stopped while data directories were short of space, since its scratch files grow.
func TestRepairNeedsNoDataSpace(t *testing.T) {
	var sent *wire.ShardRequest
	swap := blockswap.Positions(1, 0, []*wire.Certificate{{Size: 1}}, 0, []int{0})
	swap.Shard = func(_ context.Context, _ eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error) {
		sent = &wire.ShardRequest{Verbs: verbs}
		return nil, eggs.Unavailable
	}
	if _ = swap.Run(t.Context()); needsDataSpace(t.Context(), sent) {
		t.Error("a repair needs space")
	}
	if swap.Scratch.Labels = nil; !needsDataSpace(t.Context(), sent) {
		t.Error("a new file needs no space")
	}
}
