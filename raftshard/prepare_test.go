package raftshard

import (
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestLeaderBehindItsState: a leader that did not know the cluster's version yet wrote entries of the oldest one, which
// ignored LinkFile.replaces. Of two concurrent appends to a file both succeeded, and one was lost.
func TestLeaderBehindItsState(t *testing.T) {
	b := newBench(t)
	behind := b.s.version
	b.s.version = func() uint32 { return wire.MaxVersion }
	b.do(t, b.create(t, "log", []byte("x"))...)
	b.s.version = behind
	b.g.keep = true
	b.do(t, b.create(t, "log", []byte("y"))...)
	entry := &wire.ShardEntry{}
	if require.NoError(t, entry.UnmarshalVT(b.g.entries[0])); entry.Version != wire.MaxVersion {
		t.Errorf("the next entry is of protocol %d", entry.Version)
	}
}
