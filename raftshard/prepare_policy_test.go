package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestFilesPolicyNeedsItsVersion: right after an upgrade, a leader acknowledged files=changeable and did not store it.
func TestFilesPolicyNeedsItsVersion(t *testing.T) {
	b := newBench(t)
	set := &wire.Verb{Verb: &wire.Verb_SetPolicy{SetPolicy: &wire.SetPolicy{
		Dir: uint64(eggs.Root), Policies: &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}},
	}}}
	b.s.version = func() uint32 { return wire.ChangeableVersion - 1 }
	if r, err := b.s.Do(t.Context(), b.request(set)); eggs.KindOf(err) != eggs.Unavailable {
		t.Fatalf("before the upgrade: %v, %v", r, err)
	}
	b.s.version = func() uint32 { return wire.ChangeableVersion }
	if r, err := b.s.Do(t.Context(), b.request(set)); err != nil || r.Error != nil {
		t.Fatalf("after the upgrade: %v, %v", r, err)
	}
}

// TestLeaderBehindItsState: a leader that did not know the cluster's version yet wrote entries of the oldest one, which
// ignore LinkFile.replaces. Of two concurrent appends to a file both succeeded, and one was lost.
func TestLeaderBehindItsState(t *testing.T) {
	b := newBench(t)
	behind := b.s.version
	b.s.version = func() uint32 { return wire.MaxVersion }
	b.do(t, b.create(t, "log", []byte("x"))...)
	b.s.version = behind
	verbs := b.create(t, "log", []byte("y"))
	verbs[len(verbs)-1].GetLinkFile().Replaces = uint64(eggs.Root)
	if r, err := b.s.Do(t.Context(), b.request(verbs...)); err != nil || eggs.Kind(r.Error.GetKind()) != eggs.Conflict {
		t.Errorf("a link that names another version than the current one: %v, %v", r, err)
	}
}
