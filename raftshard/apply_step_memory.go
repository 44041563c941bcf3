package raftshard

import (
	"encoding/binary"
	"slices"
	"sort"

	"eggsfs/internal/raft/statestore"
)

// stepKey identifies a step. Steps sort by it as their keys in the table of answers do.
type stepKey struct {
	transaction uint64
	step        uint32
}

// stepBits are for a step's number: the CDC has some dozens.
const stepBits = 16

// packed is 8 bytes of a key, in the same order.
func (k stepKey) packed() uint64 { return k.transaction<<stepBits | uint64(min(k.step, 1<<stepBits-1)) }

// stepMemory has the steps whose answers are in the table, in order. It saves lookups for new steps, and scans over
// deleted keys. Usually there are some hundreds. While a transaction can't end there may be millions, at 8 bytes
// each. It is nil until the machine has read the table.
type stepMemory []uint64

// readSteps lists the steps with answers.
func readSteps(r statestore.Reader) stepMemory {
	m := stepMemory{}
	r.Scan([]byte{tableFence}, []byte{tableFence + 1}, false, func(k, _ []byte) bool {
		m = append(m, stepKey{binary.BigEndian.Uint64(k[1:]), binary.BigEndian.Uint32(k[9:])}.packed())
		return true
	})
	return m
}

func (m stepMemory) has(k stepKey) bool {
	_, ok := slices.BinarySearch(m, k.packed())
	return ok
}

// add notes a step, nearly always one of the newest.
func (m *stepMemory) add(k stepKey) {
	if at, ok := slices.BinarySearch(*m, k.packed()); !ok {
		*m = slices.Insert(*m, at, k.packed())
	}
}

// below lists the first steps of transactions before one, up to most.
func (m stepMemory) below(transaction uint64, most int) []stepKey {
	n := min(sort.Search(len(m), func(i int) bool { return m[i]>>stepBits >= transaction }), most)
	due := make([]stepKey, n)
	for i, p := range m[:n] {
		due[i] = stepKey{p >> stepBits, uint32(p & (1<<stepBits - 1))}
	}
	return due
}

// forget drops steps that below gave.
func (m *stepMemory) forget(gone []stepKey) {
	if *m = (*m)[len(gone):]; len(gone) > 0 && cap(*m) > 1024 && len(*m) < cap(*m)/4 {
		*m = append(make(stepMemory, 0, 2*len(*m)), *m...) // free the memory after a long outage
	}
}
