package statestore

import (
	"encoding/binary"
	"testing"

	"github.com/hashicorp/raft"

	"eggsfs/internal/testing/require"
)

// Why: the state must not be what limits a node: small updates in batches of 16, as raft hands
// them over.
func BenchmarkStateApply(b *testing.B) {
	s := openTestStore(b, Options{})
	defer s.Close()
	m := &scriptMachine{script: func(tx Tx, e Entry) any {
		tx.Get(e.Data)
		tx.Set(e.Data, e.Data)
		return nil
	}}
	g, err := s.Group(1, m)
	require.NoError(b, err)
	b.ReportAllocs()
	logs := make([]*raft.Log, 16)
	index := uint64(0)
	for range b.N / 16 {
		for k := range logs {
			index++
			logs[k] = &raft.Log{Index: index, Data: binary.BigEndian.AppendUint64(make([]byte, 24, 32), index*7919)}
		}
		g.ApplyBatch(logs)
	}
}
