package statestore

import (
	"testing"

	"eggsfs/internal/testing/require"
)

// A snapshot was of the moment at which raft opened it, and then waited, for the peer and for a place. When it had
// arrived the log began later, and the peer needed the next one, for as long as there were writes.
func TestSnapshotIsTakenWhenSent(t *testing.T) {
	s := openTestStore(t, Options{})
	defer s.Close()
	g := openTestGroup(t, s, 5)
	g.DeferSnapshots()
	g.ApplyBatch(putLogs(1, 200))
	meta, r, err := g.Open(snapshotLive)
	require.NoError(t, err)
	defer r.Close()
	g.ApplyBatch(putLogs(201, 300))
	got, err := r.(*DeferredSnapshot).Begin()
	require.NoError(t, err)
	if got.Index != 300 || meta.Index != 300 || got.Term != 4 || got.Size != meta.Size || got.Size == 0 {
		t.Fatalf("%+v, %+v", got, meta)
	}
}
