package statestore

import (
	"fmt"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// EntryLog is what a group's state needs from the Raft log behind it. A raftlog.Group implements it.
type EntryLog interface {
	// FirstIndex returns the index of the oldest entry, 0 if there is none.
	FirstIndex() (uint64, error)

	// GetLog reads the entry at index into l.
	GetLog(index uint64, l *raft.Log) error

	// SetApplied tells the log that the state holds, durably, everything up to the entry at index.
	SetApplied(index, term uint64) error
}

// Attach joins the group's state to its log, before raft starts. It calls SetApplied on the log, now and whenever
// a snapshot was installed.
//
// It fails with Kind Corrupt if entries are missing between the state and the log. Then the state store was
// lost, or replaced by an older one, and the group can't continue on this node.
func (g *Group) Attach(l EntryLog) error {
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	m := g.meta.Load()
	if first > m.index+1 {
		return &eggs.Error{
			Op: "statestore.Group.Attach", Name: g.store.dir, Kind: eggs.Corrupt,
			Err: fmt.Errorf("group %v: the state ends at index %d and the log begins at %d", g.id,
				m.index, first),
		}
	}
	g.log = l
	return l.SetApplied(m.index, m.term)
}

// ReplayFrom returns the group's applied index, which the next flush makes durable. It returns 0 while the
// group is being replaced by a snapshot.
func (s *Store) ReplayFrom(id eggs.GroupID) (uint64, error) {
	mark := makePrefix(id, spaceInstall)
	_, marked, err := sourceGet(s.db, mark[:])
	if err != nil || marked {
		return 0, err
	}
	m, err := s.readMetaFrom(s.db, id)
	if err != nil {
		return 0, err
	}
	return m.index, nil
}
