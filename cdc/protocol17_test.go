package cdc

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/replay"
	"eggsfs/wire"
)

var protocol17 = replay.Machine{
	Newest: wire.MirrorsVersion,
	New:    func(eggs.GroupID) statestore.Machine { return NewMachine() },
	Apply: func(state *statestore.Memory, data []byte, protocol uint32) (replies []byte) {
		entry := &wire.CdcEntry{}
		decode(data, entry)
		if protocol != replay.AsRecorded {
			entry.Version = protocol
		}
		for _, a := range state.Apply(encode(entry)).([]applied) {
			if a.txn != nil {
				replies = append(replies, encode(a.txn.rec)...)
			} else {
				replies = append(replies, encode(a.reply)...)
			}
		}
		return replies
	},
}

// TestProtocol17Logs: at each protocol up to 17, every operation gives the replies and the state that it gave in a
// release.
//
// The code of commit ffd98f8c wrote the checksums. The first log has each operation without its fields. The others come
// from this package's tests. The file is never regenerated.
func TestProtocol17Logs(t *testing.T) {
	needs.Time(t)
	protocol17.Check(t, "testdata/protocol17.log.gz")
}
