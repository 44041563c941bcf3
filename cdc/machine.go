package cdc

import (
	"cmp"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// Machine is the replicated half of the CDC: it applies the entries of the log on every replica. What it keeps in
// memory is a cache of the group's keys.
type Machine struct {
	mu        sync.Mutex
	live      map[uint64]*transaction // unfinished, by id
	order     []*transaction          // the same by increasing id, with some finished ones in between
	byRequest map[requestKey]*transaction
	due       eggs.Time     // no session ends before; only apply uses it
	begun     chan struct{} // holds a token when transactions have begun; the engine takes it

	keys    atomic.Pointer[[]*wire.KeyFact]
	facts   atomic.Pointer[wire.Facts]
	changed atomic.Pointer[chan struct{}] // closed when facts is replaced

	catalog        atomic.Pointer[wire.SnapshotCatalog]
	catalogChanged chan struct{} // holds a token when it has; the snapshotter takes it
}

var _ statestore.Machine = (*Machine)(nil)

// NewMachine returns the machine of a group without entries.
func NewMachine() *Machine {
	m := &Machine{begun: make(chan struct{}, 1), catalogChanged: make(chan struct{}, 1)}
	m.reset()
	m.catalog.Store(&wire.SnapshotCatalog{})
	m.facts.Store(&wire.Facts{})
	m.keys.Store(&[]*wire.KeyFact{})
	changed := make(chan struct{})
	m.changed.Store(&changed)
	return m
}

func (m *Machine) reset() {
	m.live = map[uint64]*transaction{}
	m.order = nil
	m.due = 0
	m.byRequest = map[requestKey]*transaction{}
}

// Restored rebuilds the caches from the keys.
func (m *Machine) Restored(r statestore.Reader) {
	if err := wire.CheckEntry(loadState(r).Version); err != nil {
		panic(err)
	}
	m.mu.Lock()
	m.reset()
	each(r, prefixTransaction, func(k, v []byte) {
		rec := &wire.CdcTransaction{}
		decode(v, rec)
		m.add(newTransaction(number(k), rec))
	})
	m.mu.Unlock()
	m.wake()
	m.keys.Store(readKeys(r))
	m.catalog.Store(readCatalog(r))
	m.publish(readFacts(r))
}

// Facts returns the durable facts as this replica has applied them. The caller must not change them.
func (m *Machine) Facts() *wire.Facts { return m.facts.Load() }

// FactsChanged returns a channel that is closed at the next change of the facts. Callers take the channel first, then
// the facts, so that they miss no change.
func (m *Machine) FactsChanged() <-chan struct{} { return *m.changed.Load() }

// Keys returns the restricted keys, by id, as this replica has applied them. The caller must
// not change them. FactsChanged signals their changes, too.
func (m *Machine) Keys() []*wire.KeyFact { return *m.keys.Load() }

// Key returns one of Keys, or nil.
func (m *Machine) Key(id uint64) *wire.KeyFact {
	keys := m.Keys()
	i, found := slices.BinarySearchFunc(keys, id, func(k *wire.KeyFact, id uint64) int { return cmp.Compare(k.Id, id) })
	if !found {
		return nil
	}
	return keys[i]
}

func (m *Machine) publish(f *wire.Facts) {
	m.facts.Store(f)
	next := make(chan struct{})
	close(*m.changed.Swap(&next))
}

// add adds a transaction, whose id is greater than all before. The caller holds m.mu.
func (m *Machine) add(t *transaction) {
	m.live[t.id] = t
	m.order = append(m.order, t)
	switch {
	case !isPreallocated(t.rec):
		m.byRequest[t.request()] = t
	case t.rec.Spoilt:
		t.inode = inodeAbandoned
	}
	if claimed := m.live[t.rec.Spare]; claimed != nil {
		claimed.inode = inodeClaimed
	}
}

// wake tells the engine, if there is one, that transactions may have begun.
func (m *Machine) wake() {
	select {
	case m.begun <- struct{}{}:
	default:
	}
}

// begin adds a transaction that an entry began. The engine is woken later, when all transactions of the entry are
// added.
func (m *Machine) begin(t *transaction) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(t)
}

// end removes a transaction that an entry finished, and gives the answer to callers who still wait.
func (m *Machine) end(t *transaction, reply *wire.CdcReply) {
	m.mu.Lock()
	t.finished = true
	delete(m.live, t.id)
	if !isPreallocated(t.rec) {
		delete(m.byRequest, t.request())
	}
	for len(m.order) > 0 && m.order[0].finished {
		m.order[0] = nil
		m.order = m.order[1:]
	}
	if len(m.order) > 64 && len(m.order) > 4*len(m.live) {
		m.compact()
	}
	m.mu.Unlock()
	t.decide(reply)
}

// compact removes the finished transactions that come after an unfinished one.
func (m *Machine) compact() {
	kept := make([]*transaction, 0, 2*len(m.live))
	for _, t := range m.order {
		if !t.finished {
			kept = append(kept, t)
		}
	}
	m.order = kept
}

// after lists the unfinished transactions with greater ids, in order.
func (m *Machine) after(id uint64) []*transaction {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := sort.Search(len(m.order), func(i int) bool { return m.order[i].id > id })
	var list []*transaction
	for _, t := range m.order[at:] {
		if !t.finished {
			list = append(list, t)
		}
	}
	return list
}

// last returns an id that no unfinished transaction is above, or 0.
func (m *Machine) last() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.order) == 0 {
		return 0
	}
	return m.order[len(m.order)-1].id
}

// oldest returns the unfinished transaction with the lowest id.
func (m *Machine) oldest() (*transaction, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.order) == 0 {
		return nil, false
	}
	return m.order[0], true // end keeps an unfinished one at the front
}

// unfinished counts the unfinished transactions.
func (m *Machine) unfinished() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.live)
}

// find returns the unfinished transaction that a request began.
func (m *Machine) find(k requestKey) *transaction {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.byRequest[k]
}

// get returns an unfinished transaction.
func (m *Machine) get(id uint64) *transaction {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.live[id]
}

// mayRemove reports whether an unfinished transaction may remove or resurrect a directory that the parent map has under
// parent. It scans all unfinished transactions, so it is for rare operations only.
func (m *Machine) mayRemove(dir, parent uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.live {
		if mayRemove(t.rec.Request, dir, parent) {
			return true
		}
	}
	return false
}

// mayRemove reports whether a request may remove or resurrect a directory that the parent map has under parent.
func mayRemove(r *wire.CdcRequest, dir, parent uint64) bool {
	switch op := r.GetOp().(type) {
	case *wire.CdcRequest_Rmdir:
		return op.Rmdir.Dir == parent && (op.Rmdir.Target == 0 || op.Rmdir.Target == dir)
	case *wire.CdcRequest_RenameDirectory:
		return op.RenameDirectory.ToDir == parent && !op.RenameDirectory.NoReplace
	case *wire.CdcRequest_ResurrectDirectory:
		return op.ResurrectDirectory.Target == dir
	}
	return false
}
