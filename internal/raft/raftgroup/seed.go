package raftgroup

import (
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
)

// Seed makes the log and the state of a node whose groups begin with given states: the first node of a
// cluster that is restored from a backup. Afterwards each group looks as if it had begun long ago, with this
// node as its only voter, and had truncated its log.
type Seed struct {
	state   *statestore.Store
	log     *raftlog.Log
	conf    raft.Configuration
	term    uint64 // of the entry that is recorded as the last one applied
	groups  map[eggs.GroupID]*statestore.Group
	machine statestore.Editable // of all groups
	adding  sync.Mutex          // guards groups in AddTables
}

// seedIndex is the index of that entry.
const seedIndex = 1

// NewSeed begins in a directory that has neither log nor state.
func NewSeed(dir string, node eggs.NodeID, logger *slog.Logger) (*Seed, error) {
	id := serverID(node)
	// Of leaders in two terms, the later one counts. So the term must be later than any of the old cluster, whose
	// nodes may come back. They elected leaders less often than once a second.
	s := &Seed{term: uint64(time.Now().Unix()), conf: raft.Configuration{
		Servers: []raft.Server{{ID: id, Address: raft.ServerAddress(id)}},
	}}
	s.groups, s.machine.Machine = map[eggs.GroupID]*statestore.Group{}, idle{}
	var err error
	if s.state, err = statestore.Open(filepath.Join(dir, "state"), statestore.Options{Logger: logger}); err != nil {
		return nil, err
	}
	if s.log, err = raftlog.Open(filepath.Join(dir, "raft.log"), raftlog.Options{Logger: logger}); err != nil {
		return nil, errors.Join(err, s.state.Close())
	}
	return s, nil
}

// idle is the machine of a group that nobody runs yet.
type idle struct{}

func (idle) Apply(statestore.Tx, statestore.Entry) any { return nil }
func (idle) Restored(statestore.Reader)                {}

// Add gives a group the pairs that next returns, until it returns io.EOF. It returns a view of the new state.
func (s *Seed) Add(id eggs.GroupID, next func() (k, v []byte, err error)) (statestore.View, error) {
	g, err := s.state.Group(id, &s.machine)
	if err != nil {
		return nil, err
	}
	if err := g.Seed(seedIndex, s.term, s.conf, next); err != nil {
		return nil, err
	}
	s.groups[id] = g
	return g.View(), nil
}

// AddTables is Add for a large state: fill adds the pairs in increasing order of their keys. Calls may overlap.
func (s *Seed) AddTables(id eggs.GroupID, fill func(add func(k, v []byte) error) error) (statestore.View, error) {
	g, err := s.state.Group(id, &s.machine)
	if err != nil {
		return nil, err
	}
	if err := g.SeedTables(seedIndex, s.term, s.conf, fill); err != nil {
		return nil, err
	}
	s.adding.Lock()
	defer s.adding.Unlock()
	s.groups[id] = g
	return g.View(), nil
}

// View returns the state of a group that was added.
func (s *Seed) View(id eggs.GroupID) statestore.View { return s.groups[id].View() }

// Edit changes the state of a group that was added.
func (s *Seed) Edit(id eggs.GroupID, f func(statestore.Tx)) { s.machine.Edit(s.groups[id], f) }

// Close makes everything durable. All views must be closed.
func (s *Seed) Close() error {
	var terms errgroup.Group // they share commits
	for id := range s.groups {
		terms.Go(func() error { return s.log.Group(id).SetTerm(s.term) })
	}
	return errors.Join(terms.Wait(), s.state.Flush(), s.state.Close(), s.log.Close())
}
