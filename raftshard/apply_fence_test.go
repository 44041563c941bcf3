package raftshard

import (
	"bytes"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// One request has steps of several transactions. Each must have the same answer and effect as alone: a refused step
// does not undo others, and a repeated step, alone or in another batch, changes nothing.
func TestStepsTogether(t *testing.T) {
	shard := eggs.Root.Shard()
	step := func(txn uint64, name string, target uint64) *wire.ShardRequest {
		return &wire.ShardRequest{
			Shard: uint32(shard), Fence: &wire.Fence{Transaction: txn, Step: 0x200, Oldest: 1},
			Verbs: []*wire.Verb{{Verb: &wire.Verb_CreateEdge{CreateEdge: &wire.CreateEdge{
				Dir: uint64(eggs.Root), Name: name, Target: target,
			}}}},
		}
	}
	dir := func(n uint64) uint64 { return uint64(eggs.MakeInodeID(eggs.KindDirectory, n)) }
	steps := []*wire.ShardRequest{
		step(3, "a", dir(13)), step(1, "a", dir(11)), step(2, "b", dir(12)), step(3, "a", dir(13)),
	}
	kinds := []eggs.Kind{eggs.Other, eggs.Exist, eggs.Other, eggs.Other}
	together, alone := newSoloGroup(NewMachine(shard, nil)), newSoloGroup(NewMachine(shard, nil))
	defer together.mem.Close()
	defer alone.mem.Close()
	apply := func(l *soloGroup, r *wire.ShardRequest) *wire.ShardReply {
		e := &wire.ShardEntry{Version: wire.MaxVersion, Clock: 1000, Request: r}
		return l.mem.Apply(encode(e)).(*wire.ShardReply)
	}
	for range 2 { // and everything again
		all := apply(together, &wire.ShardRequest{Shard: uint32(shard), Steps: steps})
		if all.Error != nil || len(all.Steps) != len(steps) {
			t.Fatalf("answered %v", all)
		}
		for i, s := range steps {
			one := apply(alone, s)
			if !bytes.Equal(encode(one), encode(all.Steps[i])) {
				t.Errorf("step %d is answered %v, and alone %v", i, all.Steps[i], one)
			}
			if k := eggs.Kind(one.Error.GetKind()); k != kinds[i] {
				t.Errorf("step %d is answered %v, want %v", i, k, kinds[i])
			}
		}
		if a, b := together.mem.Hash(), alone.mem.Hash(); a != b {
			t.Errorf("the state differs from that of the same steps alone: %x, %x", a, b)
		}
	}
	for _, bad := range []*wire.ShardRequest{
		{Shard: uint32(shard), Steps: []*wire.ShardRequest{{Shard: uint32(shard)}}},
		{Shard: uint32(shard), Steps: steps, Session: 1},
	} {
		if r := apply(together, bad); eggs.Kind(r.Error.GetKind()) != eggs.Invalid {
			t.Errorf("%v is answered %v", bad, r)
		}
	}
}

// The answers of finished transactions are deleted in bulk. They must not grow without bound, a step that may still be
// repeated must keep its answer, and one that comes too late must be refused and change nothing.
func TestAnswersOfStepsAreForgotten(t *testing.T) {
	shard := eggs.Root.Shard()
	m := newSoloGroup(NewMachine(shard, nil))
	defer m.mem.Close()
	ids := []uint64{0} // of this shard, one for each transaction
	for n := uint64(1000); len(ids) <= 10*purgeEvery; n++ {
		if id := eggs.MakeInodeID(eggs.KindDirectory, n); id.Shard() == shard {
			ids = append(ids, uint64(id))
		}
	}
	step := func(txn, oldest uint64) *wire.ShardReply {
		req := &wire.ShardRequest{
			Shard: uint32(shard), Fence: &wire.Fence{Transaction: txn, Step: 0x100, Oldest: oldest},
			Verbs: []*wire.Verb{{Verb: &wire.Verb_CreateDirectory{CreateDirectory: &wire.CreateDirectory{
				Id: ids[txn], Owner: uint64(eggs.Root), Mode: 0o755,
			}}}},
		}
		e := &wire.ShardEntry{Version: wire.MaxVersion, Clock: int64(txn), Request: req}
		return m.mem.Apply(encode(e)).(*wire.ShardReply)
	}
	kept := func() (n int) {
		v := m.mem.View()
		defer v.Close()
		v.Scan([]byte{tableFence}, []byte{tableFence + 1}, false, func(_, _ []byte) bool {
			n++
			return true
		})
		return n
	}
	const behind = 50 // transactions that are unfinished at a time
	most := 0
	for txn := uint64(1); txn <= 10*purgeEvery; txn++ {
		oldest := uint64(1)
		if txn > behind {
			oldest = txn - behind
		}
		if r := step(txn, oldest); r.Error != nil {
			t.Fatalf("step of %d: %v", txn, r.Error)
		}
		if r := step(oldest, oldest); r.Error != nil {
			t.Fatalf("the oldest unfinished, %d, again: %v", oldest, r.Error)
		}
		most = max(most, kept())
	}
	if most > behind+purgeEvery+1 {
		t.Errorf("%d answers were kept, with %d transactions unfinished", most, behind)
	}
	late := uint64(3)
	if r := step(late, late); eggs.Kind(r.GetError().GetKind()) != eggs.Stale {
		t.Errorf("a step of a transaction long finished is answered %v", r)
	}
}
