package statestore

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"eggsfs/eggs"
)

// The spaces of a group's keys: the byte after the group's number.
const (
	spaceMeta    = 0 // one key: applied index, term, configuration
	spaceMachine = 1 // the machine's keys
	spaceInstall = 2 // one key: the snapshot that is being installed
	spaceEnd     = 3
)

// keyPrefix is what a group's key in one of the spaces begins with: the group, big-endian,
// and the space.
type keyPrefix [3]byte

func makePrefix(id eggs.GroupID, space byte) keyPrefix {
	var p keyPrefix
	binary.BigEndian.PutUint16(p[:], uint16(id))
	p[2] = space
	return p
}

// next returns the first key after all keys with this prefix.
func (p keyPrefix) next() keyPrefix {
	p[2]++ // spaces end far below 255
	return p
}

// source is what the DB and its snapshots have in common.
type source interface {
	Get(key []byte) ([]byte, io.Closer, error)
	NewIter(o *pebble.IterOptions) (*pebble.Iterator, error)
}

// sourceGet returns a copy of the value of the full key.
func sourceGet(src source, key []byte) ([]byte, bool, error) {
	v, closer, err := src.Get(key)
	if err == pebble.ErrNotFound {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	out := append(make([]byte, 0, len(v)), v...)
	return out, true, closer.Close()
}

// transaction is the Tx of one batch of entries of one group: the overlay over the store. One goroutine uses
// it.
type transaction struct {
	store  *Store
	cache  *groupCache
	prefix keyPrefix
	writes overlay
	key    []byte           // scratch: a full key
	lo, hi []byte           // scratch: bounds
	iter   *pebble.Iterator // kept from scan to scan: the store below does not change
	inUse  bool             // iter is in a scan whose callback may scan again
}

func (t *transaction) begin(g *Group) {
	t.store, t.cache, t.prefix = g.store, &g.cache, makePrefix(g.id, spaceMachine)
	t.writes.reset()
}

// end releases the store.
func (t *transaction) end() {
	if t.iter != nil {
		if err := t.iter.Close(); err != nil {
			t.iter = nil
			t.store.abort("statestore.Tx.Scan", err)
		}
	}
	t.iter, t.inUse, t.store, t.cache = nil, false, nil, nil
}

func (t *transaction) Set(key, value []byte) { t.writes.put(key, value, overlaySet) }
func (t *transaction) Delete(key []byte)     { t.writes.put(key, nil, overlayDeleted) }
func (t *transaction) Rollback()             { t.writes.rollback() }
func (t *transaction) Keep()                 { t.writes.keep() }

func (t *transaction) Get(key []byte) ([]byte, bool) {
	switch v, state := t.writes.get(key); state {
	case overlaySet:
		return append(make([]byte, 0, len(v)), v...), true
	case overlayDeleted:
		return nil, false
	}
	if v, ok, hit := t.cache.get(key); hit {
		return v, ok
	}
	t.key = append(append(t.key[:0], t.prefix[:]...), key...)
	v, ok, err := sourceGet(t.store.db, t.key)
	if err != nil {
		t.store.abort("statestore.Tx.Get", err)
	}
	t.cache.put(key, v, ok)
	return v, ok
}

func (t *transaction) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	over := t.writes.within(lo, hi)
	iter, shared := t.scanIter(lo, hi)
	if shared {
		t.inUse = true
		defer func() { t.inUse = false }()
	} else {
		defer iter.Close() // its faults were asked for by merge
	}
	m := mergedScan{tx: t, iter: iter, over: over, reverse: reverse}
	if err := m.run(f); err != nil {
		t.store.abort("statestore.Tx.Scan", err)
	}
}

// scanIter returns an iterator over [lo, hi) of the store. shared says that it is the transaction's own,
// which must not be closed.
func (t *transaction) scanIter(lo, hi []byte) (*pebble.Iterator, bool) {
	t.lo, t.hi = t.prefix.bounds(t.lo, t.hi, lo, hi)
	if t.iter != nil && !t.inUse {
		t.iter.SetBounds(t.lo, t.hi)
		return t.iter, true
	}
	iter, err := t.store.db.NewIter(&pebble.IterOptions{LowerBound: t.lo, UpperBound: t.hi})
	if err != nil {
		t.store.abort("statestore.Tx.Scan", err)
	}
	if t.inUse {
		return iter, false
	}
	t.iter = iter
	return iter, true
}

// bounds returns the full keys of a range. It reuses the memory of lower and upper.
func (p keyPrefix) bounds(lower, upper, lo, hi []byte) ([]byte, []byte) {
	lower = append(append(lower[:0], p[:]...), lo...)
	if hi == nil {
		end := p.next()
		return lower, append(upper[:0], end[:]...)
	}
	return lower, append(append(upper[:0], p[:]...), hi...)
}

// mergedScan iterates over the store and the overlay at once.
type mergedScan struct {
	tx      *transaction
	iter    *pebble.Iterator
	over    []uint32 // positions of ops by key; consumed from the end where the scan begins
	reverse bool
}

func (m *mergedScan) run(f func(k, v []byte) bool) error {
	valid := m.first()
	for valid || len(m.over) > 0 {
		var op *overlayOp
		if len(m.over) > 0 {
			op = m.head()
		}
		if op != nil && op.state == overlayNone {
			m.pop()
			continue
		}
		order := -1 // below 0: the store's key is next; 0: both have it
		if op != nil {
			order = 1
			if valid {
				order = bytes.Compare(m.iter.Key()[len(m.tx.prefix):], op.key)
				if m.reverse {
					order = -order
				}
			}
		}
		if order < 0 {
			v, err := m.iter.ValueAndErr()
			if err != nil {
				return err
			}
			if !f(m.iter.Key()[len(m.tx.prefix):], v) {
				return nil
			}
			valid = m.next()
			continue
		}
		m.pop()
		if order == 0 {
			valid = m.next()
		}
		if op.state == overlaySet && !f(op.key, op.value) {
			return nil
		}
	}
	return m.iter.Error()
}

func (m *mergedScan) first() bool {
	if m.reverse {
		return m.iter.Last()
	}
	return m.iter.First()
}

func (m *mergedScan) next() bool {
	if m.reverse {
		return m.iter.Prev()
	}
	return m.iter.Next()
}

func (m *mergedScan) head() *overlayOp {
	if m.reverse {
		return &m.tx.writes.ops[m.over[len(m.over)-1]]
	}
	return &m.tx.writes.ops[m.over[0]]
}

func (m *mergedScan) pop() {
	if m.reverse {
		m.over = m.over[:len(m.over)-1]
	} else {
		m.over = m.over[1:]
	}
}
