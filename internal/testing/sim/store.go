package sim

import (
	"bytes"
	"slices"
	"sort"

	"eggsfs/internal/raft/statestore"
)

// store has the keys of one replica: a statestore.Tx on a sorted list. A view is the list itself, which is copied
// before its next change.
type store struct {
	list    keys
	viewed  bool     // a view may hold the list
	undo    []pair   // what this entry replaced, in order; without a value: the key was new
	written [][]byte // the keys of this entry; unlike undo also those before a Keep
}

type pair struct{ key, value []byte }

// keys is a sorted list that does not change: a statestore.View.
type keys []pair

var (
	_ statestore.Tx   = (*store)(nil)
	_ statestore.View = keys(nil)
)

func (l keys) find(key []byte) (int, bool) {
	at := sort.Search(len(l), func(i int) bool { return bytes.Compare(l[i].key, key) >= 0 })
	return at, at < len(l) && bytes.Equal(l[at].key, key)
}

func (l keys) Get(key []byte) ([]byte, bool) {
	at, ok := l.find(key)
	if !ok {
		return nil, false
	}
	return append([]byte{}, l[at].value...), true
}

func (l keys) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	from, _ := l.find(lo)
	to := len(l)
	if hi != nil {
		to, _ = l.find(hi)
	}
	for n := range max(0, to-from) {
		at := from + n
		if reverse {
			at = to - 1 - n
		}
		if !f(l[at].key, l[at].value) {
			return
		}
	}
}

// Close does nothing.
func (l keys) Close() {}

// same returns the first key in which two lists differ.
func (l keys) same(o keys) (differs []byte, ok bool) {
	for i := range max(len(l), len(o)) {
		switch {
		case i >= len(l):
			return o[i].key, false
		case i >= len(o) || !bytes.Equal(l[i].key, o[i].key) || !bytes.Equal(l[i].value, o[i].value):
			return l[i].key, false
		}
	}
	return nil, true
}

func (s *store) Get(key []byte) ([]byte, bool) { return s.list.Get(key) }

func (s *store) Scan(lo, hi []byte, reverse bool, f func(k, v []byte) bool) {
	s.list.Scan(lo, hi, reverse, f)
}

func (s *store) Set(key, value []byte) { s.put(bytes.Clone(key), append([]byte{}, value...)) }
func (s *store) Delete(key []byte)     { s.put(key, nil) }

// put sets a key, or removes it if value is nil. Neither slice may change afterwards.
func (s *store) put(key, value []byte) {
	at, found := s.list.find(key)
	was := pair{key: key}
	switch {
	case found:
		was = s.list[at]
	case value == nil:
		return
	}
	s.undo, s.written = append(s.undo, was), append(s.written, was.key)
	if s.viewed {
		s.list, s.viewed = slices.Clone(s.list), false
	}
	switch {
	case value == nil:
		s.list = slices.Delete(s.list, at, at+1)
	case found:
		s.list[at] = pair{was.key, value}
	default:
		s.list = slices.Insert(s.list, at, pair{key, value})
	}
}

func (s *store) Rollback() {
	undo := s.undo
	for _, was := range slices.Backward(undo) {
		s.put(was.key, was.value)
	}
	s.undo = undo[:0]
}

func (s *store) Keep() { s.undo = s.undo[:0] }

// view returns the store as it is now.
func (s *store) view() keys {
	s.viewed = true
	return s.list
}
