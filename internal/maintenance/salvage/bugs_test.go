package salvage

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// endPanics is a coordinator whose Apply panics, from some entry on, when a transaction ends.
type endPanics struct {
	statestore.Machine
	armed *bool
}

func (m endPanics) Apply(tx statestore.Tx, e statestore.Entry) any {
	var entry wire.CdcEntry
	if *m.armed && entry.UnmarshalVT(e.Data) == nil && len(entry.Done) > 0 {
		panic("a bug")
	}
	return m.Machine.Apply(tx, e)
}

// TestBugInCoordinatorsApply: the entry that had stopped the coordinator was proposed again, and ended the export.
func TestBugInCoordinatorsApply(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		log := history(t)
		last := len(log) - 1
		for log[last].group != eggs.Root.Shard().Group() { // the name of the last directory
			last--
		}
		replay, closeStore := survivor(t, log[:last+1])
		defer closeStore()
		armed := false
		s, err := Open(func(id eggs.GroupID, m statestore.Machine) (*statestore.Group, error) {
			if id != eggs.CDCGroup {
				return replay(id, m)
			}
			defer func() { armed = true }()
			return replay(id, endPanics{m, &armed})
		}, bug.NewLog(io.Discard))
		require.NoError(t, err)
		if len(s.Faults) > 0 || !strings.Contains(strings.Join(s.Finished, "\n"), `(mkdir of "last" in directory`) {
			t.Errorf("faults %v, finished %q", s.Faults, s.Finished)
		}
		if hasTransactions(s.View(eggs.CDCGroup)) {
			t.Error("the backup has a transaction, which would stop the restored cluster")
		}
	})
}

// enginePanics panics in the engine's goroutine, before each step that has a name.
type enginePanics struct {
	cdc.Shards
	name string
}

func (s enginePanics) Do(ctx context.Context, r *wire.ShardRequest) (*wire.ShardReply, error) {
	if data, _ := r.MarshalVT(); bytes.Contains(data, []byte(s.name)) {
		panic("a bug")
	}
	return s.Shards.Do(ctx, r)
}

// TestBugInEngine: a transaction at which the engine had panicked ran again without a catch, and ended the export.
// Wherever the cluster has stopped, the transaction is named, and a directory that has got its name keeps it.
func TestBugInEngine(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const name = "volume"
		log, dropped := history(t), 0
		created := slices.IndexFunc(log, func(e entry) bool {
			return e.group != eggs.CDCGroup && bytes.Contains(e.data, []byte(name))
		})
		for n := 1; n <= len(log); n++ {
			replay, closeStore := survivor(t, log[:n])
			s, err := open(replay, bug.NewLog(io.Discard), func(l cdc.Shards) cdc.Shards { return enginePanics{l, name} })
			require.NoError(t, err)
			if len(s.Refused) > 0 {
				dropped++
			}
			if len(s.Refused) > 1 || len(s.Refused) == 1 && !strings.Contains(s.Refused[0], `(mkdir of "volume"`) {
				t.Errorf("after %d entries, dropped: %q", n, s.Refused)
			}
			nameless := 0 // the inode precedes the step that panics
			if n <= created {
				nameless = len(s.Refused)
			}
			if len(s.Faults) != nameless || hasTransactions(s.View(eggs.CDCGroup)) {
				t.Errorf("after %d entries, want %d faults and no transaction: %v", n, nameless, s.Faults)
			}
			closeStore()
		}
		if dropped < 2 {
			t.Errorf("the bug was met at %d moments, want one before the name and one after it", dropped)
		}
	})
}

// TestDroppedMkdirLeavesNoInode: the preallocated inode of a dropped mkdir is removed, unless it has got its name.
func TestDroppedMkdirLeavesNoInode(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		log, dropped := history(t), 0
		for n := 1; n <= len(log); n++ {
			replay, closeStore := survivor(t, log[:n])
			s, err := open(replay, bug.NewLog(io.Discard), func(l cdc.Shards) cdc.Shards { return enginePanics{l, "last"} })
			require.NoError(t, err)
			dropped += len(s.Refused)
			if len(s.Faults) > 0 {
				t.Errorf("after %d entries: %v", n, s.Faults)
			}
			closeStore()
		}
		if dropped < 2 {
			t.Errorf("the bug was met at %d moments, want one before the name and one after it", dropped)
		}
	})
}
