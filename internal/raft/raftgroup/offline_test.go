package raftgroup

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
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
