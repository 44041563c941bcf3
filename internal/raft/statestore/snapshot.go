package statestore

import (
	"io"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// The ids of a group's two snapshots.
const (
	snapshotLive    = "live"    // the store itself
	snapshotInstall = "install" // what a leader sent
)

// List returns the one snapshot that always exists, the store itself: raft.SnapshotStore. At a start it tells
// raft up to where the log is applied.
func (g *Group) List() ([]*raft.SnapshotMeta, error) {
	m := g.meta.Load()
	if m.index == 0 || len(m.conf) == 0 {
		return nil, nil
	}
	return []*raft.SnapshotMeta{m.snapshot(snapshotLive, 0)}, nil
}

func (m *groupMeta) snapshot(id string, size int64) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		ID:                 id,
		Index:              m.index,
		Term:               m.term,
		Configuration:      raft.DecodeConfiguration(m.conf),
		ConfigurationIndex: m.confIndex,
		Size:               size,
	}
}

// Open returns the group's state as a stream, or the snapshot that was received: raft.SnapshotStore. See
// DeferSnapshots for the time that the state is of.
func (g *Group) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == snapshotInstall {
		return g.openInstall()
	}
	m := g.meta.Load()
	if m.index == 0 || len(m.conf) == 0 {
		return nil, nil, eggs.E("statestore.Group.Open", eggs.NotExist, "nothing was applied yet")
	}
	s := &DeferredSnapshot{g: g, meta: m.snapshot(snapshotLive, 0)}
	if !g.deferSnapshots {
		if err := s.open(true); err != nil {
			return nil, nil, err
		}
	}
	return s.meta, s, nil
}

// Create begins a snapshot: raft.SnapshotStore. raft calls it before Persist, which writes nothing, and
// before it writes what a leader sends.
func (g *Group) Create(_ raft.SnapshotVersion, index, term uint64, conf raft.Configuration,
	confIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &snapshotSink{g: g, meta: groupMeta{
		index: index, term: term, confIndex: confIndex,
		conf: raft.EncodeConfiguration(conf),
	}}, nil
}

// Snapshot is raft.FSM. The store itself is the snapshot, once it is flushed.
func (g *Group) Snapshot() (raft.FSMSnapshot, error) { return liveSnapshot{g}, nil }

type liveSnapshot struct{ g *Group }

// Persist makes the store durable up to the snapshot's index, since raft may then remove the log up to there.
// The last entries may be of types that never reach the store, so its applied index is moved to the
// snapshot's first.
func (s liveSnapshot) Persist(sink raft.SnapshotSink) error {
	own, ok := sink.(*snapshotSink)
	if !ok {
		return eggs.E("statestore.Group.Persist", eggs.Invalid, "a sink of another store")
	}
	s.g.advance(own.meta.index, own.meta.term)
	if err := s.g.store.Flush(); err != nil {
		return err
	}
	return sink.Close()
}

func (s liveSnapshot) Release() {}

// advance moves the applied index past entries that never reach the state.
func (g *Group) advance(index, term uint64) {
	g.apply.Lock()
	defer g.apply.Unlock()
	meta := *g.meta.Load()
	if index <= meta.index {
		return
	}
	meta.index, meta.term = index, term
	tx := transactions.Get().(*transaction)
	tx.begin(g)
	g.write(tx, &meta)
	tx.end()
	transactions.Put(tx)
}
