package raftshard

import (
	"context"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// lateGroup leaves it to the test when the leader writes the shard's first entry.
type lateGroup struct {
	*soloGroup
	onLead func(context.Context)
}

func (g *lateGroup) OnLead(f func(context.Context)) { g.onLead = f }

// TestQueryBeforeFirstEntry: a cluster that had just become ready answered that its root does not exist.
func TestQueryBeforeFirstEntry(t *testing.T) {
	key, err := auth.NewKey()
	require.NoError(t, err)
	shard := eggs.Root.Shard()
	g := &lateGroup{soloGroup: newSoloGroup(NewMachine(shard, key))}
	t.Cleanup(g.mem.Close)
	s := New(Config{Shard: shard, Group: g, Machine: g.machine})
	q := &wire.ShardQuery{
		Shard: uint32(shard), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(eggs.Root)}}},
	}
	if a, err := s.Query(t.Context(), q); eggs.KindOf(err) != eggs.Unavailable {
		t.Fatalf("before the first entry: %v, %v", a, err)
	}
	g.onLead(t.Context())
	if a, err := s.Query(t.Context(), q); err != nil || a.Error != nil {
		t.Fatalf("after the first entry: %v, %v", a, err)
	}
}
