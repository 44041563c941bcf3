package bigtree

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"eggsfs/internal/raft/statestore"
)

// merger passes on a group's old keys and new ones. New keys must come in order, and replace old ones.
type merger struct {
	state statestore.Reader
	old   *statestore.Cursor
	add   func(k, v []byte) error
	err   error // the first
	k, v  []byte
}

func newMerger(state statestore.Reader, add func(k, v []byte) error) *merger {
	return &merger{state: state, old: statestore.NewCursor(context.Background(), state, nil, nil), add: add}
}

func (m *merger) write(k, v []byte) {
	if m.err == nil {
		m.err = m.add(k, v)
	}
}

func (m *merger) put(k, v []byte) {
	for ; m.old.Key != nil && bytes.Compare(m.old.Key, k) <= 0; m.old.Next() {
		if !bytes.Equal(m.old.Key, k) {
			m.write(m.old.Key, m.old.Value)
		}
	}
	m.write(k, v)
}

func (m *merger) close() error {
	for ; m.old.Key != nil; m.old.Next() {
		m.write(m.old.Key, m.old.Value)
	}
	return m.err
}

// key returns a key that is valid until the next call.
func (m *merger) key(table byte, numbers ...uint64) []byte {
	m.k = append(m.k[:0], table)
	for _, n := range numbers {
		m.k = binary.BigEndian.AppendUint64(m.k, n)
	}
	return m.k
}

func (m *merger) putRecord(k []byte, r record) {
	m.v = encode(m.v, r)
	m.put(k, m.v)
}

func (m *merger) putNumber(k []byte, n uint64) { m.put(k, binary.BigEndian.AppendUint64(m.v[:0], n)) }

func (m *merger) raise(k []byte, by uint64) {
	if old, ok := m.state.Get(k); ok {
		by += binary.BigEndian.Uint64(old)
	}
	if by > 0 {
		m.putNumber(k, by)
	}
}

type record interface {
	SizeVT() int
	MarshalToSizedBufferVT([]byte) (int, error)
}

// encode returns the bytes of r in the memory of b.
func encode(b []byte, r record) []byte {
	size := r.SizeVT()
	b = slices.Grow(b[:0], size)[:size]
	_, _ = r.MarshalToSizedBufferVT(b) // fails only if r changes meanwhile
	return b
}

// checksum makes up a checksum, which compresses no better than a real one.
func checksum(n uint64) uint32 { return uint32((n + 1) * 0x9e3779b97f4a7c15 >> 32) }
