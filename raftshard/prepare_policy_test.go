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
	b.s.version = func() uint32 { return thinVersion - 1 }
	if r, err := b.s.Do(t.Context(), b.request(set)); eggs.KindOf(err) != eggs.Unavailable {
		t.Fatalf("before the upgrade: %v, %v", r, err)
	}
	b.s.version = func() uint32 { return thinVersion }
	if r, err := b.s.Do(t.Context(), b.request(set)); err != nil || r.Error != nil {
		t.Fatalf("after the upgrade: %v, %v", r, err)
	}
}
