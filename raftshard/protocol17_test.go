package raftshard

import (
	"errors"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/replay"
	"eggsfs/internal/testing/require"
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
		if protocol != replay.AsRecorded {
			entry.Version = protocol
		}
		return encode(state.Apply(encode(entry)).(*wire.ShardReply))
	},
}

// TestProtocol17Logs: at each protocol up to 17, every verb gives the replies and the state that it gave in a release.
//
// The code of commit ffd98f8c wrote the checksums. The first log sends each verb in a session, as a step, to a full
// volume and to a replica. The others come from this package's tests. The file is never regenerated.
func TestProtocol17Logs(t *testing.T) {
	needs.Time(t)
	const newest = wire.MirrorsVersion
	accepted := map[*verbs.Verb]bool{}
	counting := protocol17
	counting.Apply = func(state *statestore.Memory, data []byte, protocol uint32) []byte {
		encoded := protocol17.Apply(state, data, protocol)
		entry, reply := &wire.ShardEntry{}, &wire.ShardReply{}
		require.NoError(t, errors.Join(entry.UnmarshalVT(data), reply.UnmarshalVT(encoded)))
		for _, v := range entry.GetRequest().GetVerbs() {
			accepted[verbs.Of(v)] = accepted[verbs.Of(v)] || reply.Error == nil
		}
		return encoded
	}
	counting.Check(t, "testdata/protocol17.log.gz")

	v := &wire.Verb{}
	fields := v.ProtoReflect().Descriptor().Oneofs().ByName("verb").Fields()
	for i := range fields.Len() {
		v.ProtoReflect().Mutable(fields.Get(i))
		row := verbs.Of(v)
		released := row.InSession.Known(newest, newest) || row.InStep.Known(newest, newest)
		needsRestore := v.GetRecordSearch() != nil || v.GetRelocateSpan() != nil // no log leads to a restored state
		if released && !needsRestore && !accepted[row] {
			t.Errorf("the logs have only refusals of %s", fields.Get(i).Name())
		}
	}
}
