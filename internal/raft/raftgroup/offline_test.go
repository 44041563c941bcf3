package raftgroup

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
)

// concatenator appends each entry to one value.
type concatenator struct{ idle }

func (concatenator) Apply(tx statestore.Tx, e statestore.Entry) any {
	v, _ := tx.Get([]byte("v"))
	tx.Set([]byte("v"), append(v, e.Data...))
	return nil
}

// TestOfflineReplay: the state lags the log by what was not flushed or not known to be committed. Entries that a
// snapshot has superseded must not be applied.
func TestOfflineReplay(t *testing.T) {
	check := func(err error) {
		t.Helper()
		require.NoError(t, err)
	}
	command := func(index, term uint64, data string) *raft.Log {
		return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: []byte(data)}
	}
	replicas := []struct {
		log     []*raft.Log
		applied *raft.Log
		want    string
	}{
		{[]*raft.Log{command(1, 1, "a"), {Index: 2, Term: 2, Type: raft.LogNoop}, command(3, 2, "b")}, command(1, 1, "a"), "ab"},
		{[]*raft.Log{command(1, 1, "a"), command(2, 1, "x"), command(3, 1, "y")}, command(2, 2, "snapshot"), "snapshot"},
	}
	dir := t.TempDir()
	log, err := raftlog.Open(filepath.Join(dir, "raft.log"), raftlog.Options{NoSync: true})
	check(err)
	state, err := statestore.Open(filepath.Join(dir, "state"), statestore.Options{})
	check(err)
	for id, r := range replicas {
		check(log.Group(eggs.GroupID(id)).StoreLogs(r.log))
		g, err := state.Group(eggs.GroupID(id), concatenator{})
		check(err)
		g.Apply(r.applied)
	}
	check(errors.Join(state.Flush(), state.Close(), log.Close()))

	o, err := OpenOffline(dir, nil, nil)
	check(err)
	defer o.Close()
	for id, r := range replicas {
		g, err := o.Replay(eggs.GroupID(id), concatenator{})
		check(err)
		view := g.View()
		if got, _ := view.Get([]byte("v")); string(got) != r.want {
			t.Errorf("group %d: got %q, want %q", id, got, r.want)
		}
		view.Close()
	}
	if _, err := o.Replay(9, concatenator{}); !errors.Is(err, eggs.NotExist) {
		t.Errorf("an empty replica: %v", err)
	}
}

// A rescue stops before an entry that panics or hangs, and names it. After a hang it has to begin again.
func TestOfflineStopsBeforeBug(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			c := startTestCluster(t, 1, 1, nil)
			x := c.nodes[0]
			for _, entry := range []string{"before=1", "bug=1", "after=1"} {
				require.NoError(t, c.put(0, entry, time.Second))
			}
			synctest.Wait()
			var buggy gate
			if buggy.buggy.Store(true); hangs {
				defer buggy.hang()()
			}
			hung := map[eggs.GroupID]uint64{}
			replay := func() (*Offline, *statestore.Group, error) {
				dir := t.TempDir()
				require.NoError(t, os.CopyFS(dir, os.DirFS(x.dir)))
				o, err := OpenOffline(dir, nil, nil)
				require.NoError(t, err)
				t.Cleanup(func() { o.Close() })
				o.Bugs, o.Hung = bug.NewLog(io.Discard), hung
				state, err := o.Replay(0, kvMachine{&buggy})
				return o, state, err
			}
			o, state, err := replay()
			if errors.Is(err, statestore.ErrHung) != hangs {
				t.Fatalf("hangs %v: %v", hangs, err)
			} else if hangs {
				o, state, err = replay()
			}
			require.NoError(t, err)
			view := state.View()
			defer view.Close()
			has := func(key string) bool { _, ok := view.Get([]byte(key)); return ok }
			if !has("before") || has("bug") || has("after") || len(o.Omitted) != 1 {
				t.Errorf("before %v, bug %v, after %v; omitted: %q", has("before"), has("bug"), has("after"), o.Omitted)
			}
		})
	}
}
