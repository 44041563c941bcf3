package raftshard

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
	New:    func(g eggs.GroupID) statestore.Machine { return NewMachine(eggs.ShardID(g), nil) },
	Apply: func(state *statestore.Memory, data []byte, protocol uint32) []byte {
		entry := &wire.ShardEntry{}
		if err := entry.UnmarshalVT(data); err != nil {
			panic(err)
		}
		entry.Version = protocol
		return encode(state.Apply(encode(entry)).(*wire.ShardReply))
	},
}

// TestProtocol17Logs: at each protocol up to 17, every verb gives the replies and the state that it gave in a release.
//
// The code of commit ffd98f8c wrote the checksums. The first log sends each verb in a session, as a step, to a full
// volume and to a replica. The others come from this package's tests. The file is never regenerated.
func TestProtocol17Logs(t *testing.T) {
	needs.Time(t)
	protocol17.Check(t, "testdata/protocol17.log.gz")
}
