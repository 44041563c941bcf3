package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestObjectLockOnOldEdge: the edges that entries of protocol 10 have written can be locked after the upgrade.
func TestObjectLockOnOldEdge(t *testing.T) {
	b := newBenchAt(t, wire.ObjectLockVersion-1)
	b.do(t, b.create(t, "old", []byte("x"))...)
	lock := &wire.ObjectLock{LegalHold: true}
	link := b.create(t, "f", []byte("x"))
	link[len(link)-1].GetLinkFile().ObjectLock = lock
	rename := &wire.Rename{Dir: uint64(eggs.Root), From: "old", To: "new", ObjectLock: lock}
	policy := &wire.SetPolicy{Dir: uint64(eggs.Root), Policies: &wire.Policies{Versions: &wire.VersionsPolicy{}}}
	requests := [][]*wire.Verb{
		link, {{Verb: &wire.Verb_Rename{Rename: rename}}}, {{Verb: &wire.Verb_SetPolicy{SetPolicy: policy}}},
	}
	b.writeAt(wire.MaxVersion)
	for _, verbs := range requests {
		b.do(t, verbs...)
	}
	a, err := b.s.Query(t.Context(), &wire.ShardQuery{
		Shard: uint32(b.shard), Query: &wire.ShardQuery_ReadDir{ReadDir: &wire.ReadDir{Dir: uint64(eggs.Root)}},
	})
	if e := a.GetReadDir().GetEntries(); len(e) != 2 || !e[0].ObjectLock.GetLegalHold() || !e[1].ObjectLock.GetLegalHold() {
		t.Errorf("after the upgrade: %v, %v", a, err)
	}
}
