package raftshard

import "eggsfs/internal/raft/statestore"

// Anchors counts the files with hard links, as far as this replica has applied. It includes deleted ones that are not
// collected yet.
func (s *Shard) Anchors() uint64 {
	return readLocal(s, func(r statestore.Reader) uint64 {
		var st state
		if v, ok := r.Get([]byte{tableState}); ok {
			st.decode(v)
		}
		return st.anchors
	})
}
