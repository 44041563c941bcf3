package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// Progress is how far a replica has got.
type Progress struct {
	Time              eggs.Time // of its last entry
	OldestTransaction uint64    // all transactions below it are finished
	LastTransaction   uint64    // the highest that it has heard of
	Epochs            *EpochsRecord
}

// ProgressOf reads a replica's progress from its state.
func ProgressOf(r statestore.Reader) Progress {
	st := readState(r)
	p := Progress{Time: st.time, OldestTransaction: st.oldest, LastTransaction: st.oldest, Epochs: readEpochs(r)}
	r.Scan([]byte{tableFence}, []byte{tableFence + 1}, true, func(k, _ []byte) bool {
		p.LastTransaction = max(p.LastTransaction, u64(k[1:]))
		return false
	})
	return p
}
