package cdc

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

func putKey(id uint64, name string) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_PutKey{PutKey: &wire.PutKey{
		Key: &wire.KeyFact{Id: id, Name: name, Role: "reader"},
	}}}
}

func revokeKey(id uint64) *wire.CdcRequest {
	return &wire.CdcRequest{Op: &wire.CdcRequest_PutKey{PutKey: &wire.PutKey{Key: &wire.KeyFact{Id: id}, Revoke: true}}}
}

// TestKeys: a revoked key never becomes good again, also not when there are more keys than are remembered.
func TestKeys(t *testing.T) {
	needs.Time(t)
	l := newLoneMachine(t)
	s, n := l.open(), uint64(0)
	do := func(r *wire.CdcRequest) eggs.Kind {
		n++
		return kind(l.begin(r, s, n, n).reply)
	}
	for _, row := range []struct {
		what string
		r    *wire.CdcRequest
		want eggs.Kind
	}{
		{"a key", putKey(7, "ci"), eggs.Other},
		{"the same, again", putKey(7, "ci"), eggs.Other},
		{"another of that name", putKey(8, "ci"), eggs.Exist},
		{"an unknown key is revoked", revokeKey(9), eggs.NotExist},
		{"it is revoked", revokeKey(7), eggs.Other},
		{"again", revokeKey(7), eggs.Other},
		{"it stays so", putKey(7, "ci"), eggs.Other},
		{"the name is free", putKey(8, "ci"), eggs.Other},
		{"a key without a name", putKey(10, ""), eggs.Invalid},
	} {
		if got := do(row.r); got != row.want {
			t.Errorf("%s: %v, want %v", row.what, got, row.want)
		}
	}
	keys := l.m.Keys()
	if len(keys) != 2 || keys[0].Revoked == 0 || keys[1].Revoked != 0 || keys[1].Made == 0 {
		t.Errorf("keys: %v", keys)
	}
	for i := len(keys); i < maxKeys; i++ {
		do(putKey(uint64(100+i), fmt.Sprint("k", i)))
	}
	if got := do(putKey(5, "one more")); got != eggs.Other || l.m.Keys()[0].Id != 5 || len(l.m.Keys()) != maxKeys {
		t.Errorf("one more: %v; the revoked one is to go", got)
	}
	if got := do(putKey(6, "too many")); got != eggs.TooLarge {
		t.Errorf("too many: %v", got)
	}
	fresh := NewMachine()
	fresh.Restored(l.state)
	if diff := cmp.Diff(l.m.Keys(), fresh.Keys(), protocmp.Transform()); diff != "" {
		t.Errorf("keys in memory and in the store differ: %s", diff)
	}
}

// TestKeysBeforeTheirVersion: nodes of the version before do nothing with such a request, so neither do others while the
// cluster has that version.
func TestKeysBeforeTheirVersion(t *testing.T) {
	l := newLoneMachine(t)
	r := putKey(7, "ci")
	r.Session, r.Sequence, r.Lowest = l.open(), 1, 1
	got := l.m.Apply(l.state, statestore.Entry{Data: encode(&wire.CdcEntry{
		Version: wire.KeyRolesVersion - 1, Clock: 5000, Begin: []*wire.CdcRequest{r},
	})})
	l.state.commit()
	if a := got.([]applied)[0]; kind(a.reply) != eggs.Version || len(l.m.Keys()) != 0 {
		t.Errorf("%v; keys %v", a.reply, l.m.Keys())
	}
	if a := l.apply(&wire.CdcEntry{Begin: []*wire.CdcRequest{r}}); kind(a.reply) != eggs.Other || len(l.m.Keys()) != 1 {
		t.Errorf("later the same request is done: %v", a.reply)
	}
}

// TestKeySigner: replicas of protocol 6 store no signer, so no replica does in an entry of that version. Recording a
// signer does not undo a revocation.
func TestKeySigner(t *testing.T) {
	l := newLoneMachine(t)
	s, n := l.open(), uint64(0)
	put := func(version uint32, signer string, revoke bool) *wire.KeyFact {
		n++
		r := putKey(7, "ci")
		r.Session, r.Sequence, r.Lowest = s, n, n
		r.GetPutKey().Key.Signer, r.GetPutKey().Revoke = signer, revoke
		l.m.Apply(l.state, statestore.Entry{Data: encode(&wire.CdcEntry{
			Version: version, Clock: 5000, Begin: []*wire.CdcRequest{r},
		})})
		l.state.commit()
		return l.m.Keys()[0]
	}
	for i, step := range []struct {
		version uint32
		signer  string
		revoke  bool
		want    string
	}{
		{wire.KeySignersVersion - 1, "a", false, ""},
		{wire.KeySignersVersion - 1, "a", false, ""},
		{wire.KeySignersVersion, "b", false, "b"},
		{wire.KeySignersVersion, "", false, "b"},
		{wire.KeySignersVersion, "a", true, "b"},
		{wire.KeySignersVersion, "c", false, "c"},
	} {
		if got := put(step.version, step.signer, step.revoke); got.Signer != step.want {
			t.Errorf("step %d: signer %q, want %q", i, got.Signer, step.want)
		}
	}
	if l.m.Keys()[0].Revoked == 0 {
		t.Error("the key is not revoked any more")
	}
}
