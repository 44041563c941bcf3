package raftshard

import (
	"context"
	"errors"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// changedGroup is a group whose store a test may change.
type changedGroup struct {
	*soloGroup
	store stored
}

type storedView struct{ stored }

func (storedView) Close() {}

func (g changedGroup) Read(context.Context) (statestore.View, error) { return storedView{g.store}, nil }

// TestEraseLeakedOfDamaged: when the record of a span is damaged or gone, its blocks are the only copy of its bytes
// and must not be erased. Guard: EraseLeaked refuses when the spans that it can read have fewer blocks than the shard
// counts.
func TestEraseLeakedOfDamaged(t *testing.T) {
	c := newCheckedShard(t)
	b := newBench(t)
	b.s.group = changedGroup{b.g, c.stored}
	key := key2(tableSpan, c.large, uint64(0))
	span, _ := spanRecord(c, eggs.InodeID(c.large), 0)
	leaked := uint64(eggs.MakeBlockID(b.shard, readState(c).block))
	c.state(func(s *state) { s.block++ })
	q := &wire.EraseLeaked{Disks: []uint64{7}, Blocks: []uint64{leaked}}
	for _, b := range span.blocks() {
		q.Disks, q.Blocks = append(q.Disks, b.Disk), append(q.Blocks, b.Id)
	}
	a, err := b.s.EraseLeaked(t.Context(), q)
	if err != nil || len(a.Erase) != 1 || a.Erase[0].Block != leaked {
		t.Fatalf("one of three blocks is leaked: %v, %v", a, err)
	}
	c.stored[string(key)] = []byte{0xff}
	if a, err := b.s.EraseLeaked(t.Context(), q); !errors.Is(err, eggs.Corrupt) {
		t.Errorf("the span can't be read: %v, %v", a, err)
	}
	delete(c.stored, string(key))
	if a, err := b.s.EraseLeaked(t.Context(), q); !errors.Is(err, eggs.Corrupt) {
		t.Errorf("the span is gone: %v, %v", a, err)
	}
}
