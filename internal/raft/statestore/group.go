package statestore

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
)

// groupMeta is what the store knows of a group's log. It is written in the same batch as the effects of the
// entries. A value never changes.
type groupMeta struct {
	index, term uint64 // of the last command or configuration that was applied
	confIndex   uint64 // of the last configuration that was applied
	conf        []byte // that configuration, as raft.EncodeConfiguration makes it
}

const metaVersion = 1

func (m *groupMeta) encode() []byte {
	b := make([]byte, 0, 25+len(m.conf))
	b = append(b, metaVersion)
	b = binary.BigEndian.AppendUint64(b, m.index)
	b = binary.BigEndian.AppendUint64(b, m.term)
	b = binary.BigEndian.AppendUint64(b, m.confIndex)
	return append(b, m.conf...)
}

func decodeMeta(b []byte) (*groupMeta, error) {
	if len(b) < 25 || b[0] != metaVersion {
		return nil, fmt.Errorf("meta record of %d bytes, format %v, want %d", len(b), b[:min(len(b), 1)],
			metaVersion)
	}
	return &groupMeta{
		index:     binary.BigEndian.Uint64(b[1:]),
		term:      binary.BigEndian.Uint64(b[9:]),
		confIndex: binary.BigEndian.Uint64(b[17:]),
		conf:      append([]byte(nil), b[25:]...),
	}, nil
}

// Group is the state of one group. It is the group's raft.BatchingFSM, raft.ConfigurationStore and
// raft.SnapshotStore. It needs NoSnapshotRestoreOnStart in raft.Config: the state is there already.
type Group struct {
	store   *Store
	id      eggs.GroupID
	machine Machine
	meta    atomic.Pointer[groupMeta]

	// apply is held while the state changes: by raft's goroutine for entries, or by its goroutine for
	// snapshots.
	apply sync.Mutex
	cache groupCache

	applying atomic.Uint64 // see Applying

	// views is held for reading while a view is made, and for writing while a snapshot is being loaded.
	// During that time the store has neither the old state nor the new one.
	views sync.RWMutex

	install        installState
	staged         sync.Map // *Staged by number, until they are restored or discarded
	log            EntryLog // nil until Attach
	deferSnapshots bool     // see DeferSnapshots
}

// What raft asks of a group's state.
var (
	_ raft.BatchingFSM        = (*Group)(nil)
	_ raft.ConfigurationStore = (*Group)(nil)
	_ raft.SnapshotStore      = (*Group)(nil)
)

// transactions lends transactions, so that an idle group keeps none.
var transactions = sync.Pool{New: func() any { return new(transaction) }}

// Group returns the state of a group, and calls Restored on the machine. If a crash interrupted the
// installation of a snapshot, that is repeated first. It may be called once for each group.
//
// It fails with Kind Corrupt if the state can't be read.
func (s *Store) Group(id eggs.GroupID, m Machine) (*Group, error) {
	g := &Group{store: s, id: id, machine: m, cache: groupCache{shared: &s.values}}
	g.cache.reset()
	s.mu.Lock()
	if s.groups[id] != nil {
		s.mu.Unlock()
		return nil, eggs.E("statestore.Store.Group", eggs.Exist, "group "+id.String())
	}
	s.groups[id] = g
	s.mu.Unlock()
	if err := g.load(); err != nil {
		s.forget(id)
		return nil, err
	}
	g.restored()
	return g, nil
}

// restored lets the machine read the state.
func (g *Group) restored() {
	defer g.abortOnPanic("statestore.Group.Restored")
	v := g.store.newView(g.id)
	defer v.Close()
	g.machine.Restored(v)
}

// abortOnPanic is deferred where the machine runs. When the machine panics with an *eggs.Error the node ends:
// going on would make this replica different from the others.
func (g *Group) abortOnPanic(op string) {
	switch p := recover().(type) {
	case nil:
	case *eggs.Error:
		g.store.abort(op, &eggs.Error{Op: op, Name: "group " + g.id.String(), Kind: eggs.KindOf(p), Err: p})
	default:
		panic(p)
	}
}

func (s *Store) forget(id eggs.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.groups, id)
}

// load reads the group's meta record, after it finished an interrupted installation.
func (g *Group) load() error {
	if err := g.resumeInstall(); err != nil {
		return err
	}
	m, err := g.store.readMetaFrom(g.store.db, g.id)
	if err != nil {
		return err
	}
	g.meta.Store(m)
	return nil
}

// readMetaFrom returns the group's meta record, or a zero one if there is none.
func (s *Store) readMetaFrom(src source, id eggs.GroupID) (*groupMeta, error) {
	key := makePrefix(id, spaceMeta)
	b, ok, err := sourceGet(src, key[:])
	switch {
	case err != nil:
		return nil, s.fault("statestore.Store.Group", err)
	case !ok:
		return &groupMeta{}, nil
	}
	m, err := decodeMeta(b)
	if err != nil {
		return nil, &eggs.Error{
			Op: "statestore.Store.Group", Name: s.dir, Kind: eggs.Corrupt,
			Err: fmt.Errorf("group %v: %w", id, err),
		}
	}
	return m, nil
}

// AppliedIndex returns the index of the last command or configuration that was applied. Entries of other
// types never reach the state. So to wait for index i, wait for raftlog.Group.StateIndex(i).
func (g *Group) AppliedIndex() uint64 { return g.meta.Load().index }

// Applied returns that index together with the entry's term.
func (g *Group) Applied() (index, term uint64) {
	m := g.meta.Load()
	return m.index, m.term
}

// View returns the state as of now. While a snapshot is being loaded it waits.
func (g *Group) View() View {
	g.views.RLock()
	defer g.views.RUnlock()
	return g.store.newView(g.id)
}

// Hash returns a checksum of the machine's keys and values. Replicas at the
// same index have the same.
func (g *Group) Hash() uint32 {
	_, hash := g.HashAt()
	return hash
}

// HashAt returns the checksum together with the applied index that it is of.
func (g *Group) HashAt() (index uint64, hash uint32) {
	v := g.View()
	defer v.Close()
	return g.HashOf(v)
}

// HashOf is HashAt of a state that View gave.
func (g *Group) HashOf(view View) (index uint64, hash uint32) {
	v := view.(*storeView)
	m, err := g.store.readMetaFrom(v.src, g.id)
	if err != nil {
		g.store.abort("statestore.Group.Hash", err)
	}
	return m.index, hashKeys(v)
}

// Apply applies one command: raft.FSM.
func (g *Group) Apply(l *raft.Log) any { return g.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies commands and configurations in one write to the store: raft.BatchingFSM. It skips
// entries that were applied before.
func (g *Group) ApplyBatch(logs []*raft.Log) []any {
	answers, _, _ := g.TryBatch(logs, nil)
	return answers
}

// Applying returns the index of the last entry that the present batch has given to the machine, or 0 between batches.
func (g *Group) Applying() uint64 { return g.applying.Load() }

// TryBatch is ApplyBatch. If bugs catches a panic of the machine, it writes nothing of the batch, and returns that
// entry's index. The machine's memory is then invalid.
func (g *Group) TryBatch(logs []*raft.Log, bugs *bug.Log) (answers []any, failed uint64, caught *bug.Error) {
	g.apply.Lock()
	defer g.apply.Unlock()
	defer g.applying.Store(0)
	defer g.abortOnPanic("statestore.Group.Apply")
	answers = make([]any, len(logs))
	meta := *g.meta.Load()
	tx := transactions.Get().(*transaction)
	tx.begin(g)
	for i, l := range logs {
		if l.Index <= meta.index {
			continue
		}
		switch l.Type {
		case raft.LogCommand:
			g.applying.Store(l.Index)
			entry := Entry{Group: g.id, Index: l.Index, Term: l.Term, Data: l.Data}
			if caught := bugs.Catch(func() { answers[i] = g.machine.Apply(tx, entry) }); caught != nil {
				tx.end() // it is not reused
				return nil, l.Index, caught
			}
			tx.writes.keep()
		case raft.LogConfiguration:
			meta.conf, meta.confIndex = append([]byte(nil), l.Data...), l.Index
		}
		meta.index, meta.term = l.Index, l.Term
	}
	g.write(tx, &meta)
	tx.end()
	transactions.Put(tx)
	return answers, 0, nil
}

// StoreConfiguration is raft.ConfigurationStore. raft calls it instead of ApplyBatch when it does not batch.
// It does not pass the term.
func (g *Group) StoreConfiguration(index uint64, c raft.Configuration) {
	g.apply.Lock()
	defer g.apply.Unlock()
	meta := *g.meta.Load()
	if index <= meta.index {
		return
	}
	meta.conf, meta.confIndex, meta.index = raft.EncodeConfiguration(c), index, index
	var l raft.Log
	if g.log != nil && g.log.GetLog(index, &l) == nil {
		meta.term = l.Term
	}
	tx := transactions.Get().(*transaction)
	tx.begin(g)
	g.write(tx, &meta)
	tx.end()
	transactions.Put(tx)
}

// write writes the overlay and the meta record in one batch, in the order of the keys: the store then finds
// the place of each key faster.
func (g *Group) write(tx *transaction, meta *groupMeta) {
	if meta.index == g.meta.Load().index {
		return
	}
	b := g.store.db.NewBatch()
	for _, i := range tx.writes.ordered() {
		op := &tx.writes.ops[i]
		tx.key = append(append(tx.key[:0], tx.prefix[:]...), op.key...)
		var err error
		switch op.state {
		case overlaySet:
			err = b.Set(tx.key, op.value, nil)
		case overlayDeleted:
			err = b.Delete(tx.key, nil)
		}
		if err != nil {
			g.store.abort("statestore.Group.Apply", err)
		}
	}
	if err := g.putMeta(b, meta); err != nil {
		g.store.abort("statestore.Group.Apply", err)
	}
	if err := g.store.db.Apply(b, pebble.NoSync); err != nil {
		g.store.abort("statestore.Group.Apply", err)
	}
	g.meta.Store(meta)
	b.Close()
	for i := range tx.writes.ops {
		if op := &tx.writes.ops[i]; op.state != overlayNone {
			g.cache.put(op.key, op.value, op.state == overlaySet)
		}
	}
}

func (g *Group) putMeta(b *pebble.Batch, meta *groupMeta) error {
	key := makePrefix(g.id, spaceMeta)
	return b.Set(key[:], meta.encode(), nil)
}

// Drop removes the group from the store, durably. Its raft must have stopped, and its log must have been
// dropped before: a log that begins above an empty state would be mistaken for data loss. The Group can't be used
// afterwards.
func (g *Group) Drop() error {
	g.apply.Lock()
	defer g.apply.Unlock()
	g.views.Lock()
	defer g.views.Unlock()
	lo, hi := makePrefix(g.id, spaceMeta), makePrefix(g.id, spaceEnd)
	if err := g.store.db.DeleteRange(lo[:], hi[:], pebble.NoSync); err != nil {
		return g.store.fault("statestore.Group.Drop", err)
	}
	if err := g.store.Flush(); err != nil {
		return err
	}
	g.meta.Store(&groupMeta{})
	g.cache.reset()
	g.store.forget(g.id)
	return nil
}
