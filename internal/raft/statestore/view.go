package statestore

import (
	"encoding/binary"
	"hash"
	"hash/crc32"
	"io"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"eggsfs/eggs"
)

// castagnoli is the polynomial of every checksum in this package.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// storeView reads a group's machine keys at one instant. Several goroutines may use it.
type storeView struct {
	store  *Store
	src    source
	group  eggs.GroupID
	prefix keyPrefix
	closer io.Closer
	closed atomic.Bool
	keys   atomic.Uint64 // read so far; a scan counts one for itself
}

// newView takes a snapshot of the store. That is cheap, but the store keeps everything that is overwritten
// until the view is closed. So it must be closed soon.
func (s *Store) newView(id eggs.GroupID) *storeView {
	s.openViews[id].Add(1)
	snap := s.db.NewSnapshot()
	return &storeView{store: s, src: snap, closer: snap, group: id, prefix: makePrefix(id, spaceMachine)}
}

func (v *storeView) Close() {
	if v.closed.Swap(true) {
		return
	}
	if err := v.closer.Close(); err != nil {
		v.store.abort("statestore.View.Close", err)
	}
	v.store.openViews[v.group].Add(-1)
	v.store.keysRead.Add(v.keys.Load())
}

// KeysRead returns how many keys the closed views have read.
func (s *Store) KeysRead() uint64 { return s.keysRead.Load() }

// viewKeys lends memory for full keys.
var viewKeys = sync.Pool{New: func() any { b := make([]byte, 0, 320); return &b }}

func (v *storeView) Get(key []byte) ([]byte, bool) {
	v.keys.Add(1)
	buf := viewKeys.Get().(*[]byte)
	*buf = append(append((*buf)[:0], v.prefix[:]...), key...)
	out, ok, err := sourceGet(v.src, *buf)
	viewKeys.Put(buf)
	if err != nil {
		v.store.abort("statestore.View.Get", err)
	}
	return out, ok
}

func (v *storeView) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	lower, upper := v.prefix.bounds(nil, nil, lo, hi)
	iter, err := v.src.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		v.store.abort("statestore.View.Scan", err)
	}
	defer iter.Close() // its errors were checked below
	keys := uint64(1)
	defer func() { v.keys.Add(keys) }()
	valid, next := iter.First, iter.Next
	if reverse {
		valid, next = iter.Last, iter.Prev
	}
	for ok := valid(); ok; ok = next() {
		keys++
		val, err := iter.ValueAndErr()
		if err != nil {
			v.store.abort("statestore.View.Scan", err)
		}
		if !f(iter.Key()[len(v.prefix):], val) {
			return
		}
	}
	if err := iter.Error(); err != nil {
		v.store.abort("statestore.View.Scan", err)
	}
}

// hashKeys returns the CRC-32C of all keys and values in r, each with its length before it.
func hashKeys(r Reader) uint32 {
	h := crc32.New(castagnoli)
	r.Scan(nil, nil, false, func(k, v []byte) bool {
		hashPair(h, k, v)
		return true
	})
	return h.Sum32()
}

func hashPair(h hash.Hash32, k, v []byte) {
	var lens [8]byte
	binary.BigEndian.PutUint32(lens[:], uint32(len(k)))
	binary.BigEndian.PutUint32(lens[4:], uint32(len(v)))
	h.Write(lens[:])
	h.Write(k)
	h.Write(v)
}
