package raftshard

import (
	"encoding/binary"
	"slices"

	"eggsfs/internal/raft/statestore"
)

// maxBehind is how many holders of one shard may write behind. A new leader asks each of them.
const maxBehind = 1024

// noteLeases notes in the state which leases a new leader must wait for.
func (a *apply) noteLeases() {
	e := a.entry
	if !e.Leases && len(e.Behind)+len(e.NotBehind) == 0 {
		return
	}
	late := *a.m.behind.Load()
	next := slices.DeleteFunc(slices.Clone(late), func(h uint64) bool { return slices.Contains(e.NotBehind, h) })
	for _, h := range e.Behind {
		if !slices.Contains(next, h) && len(next) < maxBehind {
			next = append(next, h)
		}
	}
	if a.m.leased.Load() && slices.Equal(late, next) {
		return
	}
	var value []byte
	for _, h := range next {
		value = binary.BigEndian.AppendUint64(value, h)
	}
	a.tx.Set([]byte{tableLeased}, value)
	a.m.leased.Store(true)
	a.m.behind.Store(&next)
}

// readLeases is noteLeases for a state that was restored.
func (m *Machine) readLeases(r statestore.Reader) {
	v, leased := r.Get([]byte{tableLeased})
	var late []uint64
	for ; len(v) >= 8; v = v[8:] {
		late = append(late, binary.BigEndian.Uint64(v))
	}
	m.behind.Store(&late)
	m.leased.Store(leased)
}
