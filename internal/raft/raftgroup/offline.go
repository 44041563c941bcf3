package raftgroup

import (
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// Offline opens a node's replicas without Raft. It applies entries that may never have been committed, so it must only
// be used on a copy of a data directory, and no node may be started on that copy.
type Offline struct{ store *store }

// OpenOffline opens the log and the state in dir. fatal is as Config.Fatal.
func OpenOffline(dir string, logger *slog.Logger, fatal func(error)) (*Offline, error) {
	s, err := openStore(&Config{Dir: dir, MustExist: true, Logger: logger, Fatal: fatal, noSync: true})
	if err != nil {
		return nil, err
	}
	return &Offline{s}, nil
}

// Close closes the log and the state. All views must be closed.
func (o *Offline) Close() error { return o.store.close() }

// Replay applies a group's whole log to its state, as the replica would if it were elected. The commit index is not
// stored, and any entry of the log may have been acknowledged. It fails with Kind NotExist if the replica is empty.
func (o *Offline) Replay(id eggs.GroupID, m statestore.Machine) (*statestore.Group, error) {
	const op = "raftgroup.Replay"
	r, err := o.store.replica(id, m)
	if err != nil {
		return nil, err
	}
	last, err := r.log.LastIndex()
	if err != nil {
		return nil, err
	}
	var previous raft.Log
	if err := r.log.GetLog(r.state.AppliedIndex(), &previous); err != nil && err != raft.ErrLogNotFound {
		return nil, err
	}
	for i := r.state.AppliedIndex() + 1; i <= last; i++ {
		var l raft.Log
		if err := r.log.GetLog(i, &l); err != nil {
			name := fmt.Sprintf("group %v, entry %d", id, i)
			return nil, &eggs.Error{Op: op, Name: name, Kind: eggs.Corrupt, Err: err}
		}
		if l.Term < previous.Term { // a deposed leader's, superseded by a snapshot: see raftlog.Group.SetApplied
			break
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			r.state.Apply(&l)
		}
		previous = l
	}
	if r.state.AppliedIndex() == 0 {
		return nil, &eggs.Error{Op: op, Name: "group " + id.String(), Kind: eggs.NotExist}
	}
	return r.state, nil
}
