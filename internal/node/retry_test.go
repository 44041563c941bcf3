package node

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestRetryWithoutSpace: a node that ran out of space for log and state refused the retry of a change that it had
// applied, so the client reported NoSpace for a name that existed.
func TestRetryWithoutSpace(t *testing.T) {
	n := startNode(t, Config{BlockServices: -1})
	const root = uint64(eggs.Root)
	send := func(req wire.Message) (wire.Message, error) {
		reply, err := n.answer(t.Context(), 0, req)
		if err != nil {
			return nil, err
		}
		return reply, reply.(interface{ GetError() *wire.Error }).GetError().AsError()
	}
	openSession := &wire.OpenSession{Client: 1}
	rootShard := uint32(eggs.Root.Shard())
	shard, err := send(&wire.ShardRequest{
		Shard: rootShard, Verbs: []*wire.Verb{{Verb: &wire.Verb_OpenSession{OpenSession: openSession}}},
	})
	require.NoError(t, err)
	coordinator, err := send(&wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: openSession}})
	require.NoError(t, err)

	for name, request := range map[string]func(sequence uint64) wire.Message{
		"symlink": func(sequence uint64) wire.Message {
			link := &wire.Symlink{Dir: root, Name: fmt.Sprint("link", sequence), Target: []byte("x")}
			return &wire.ShardRequest{
				Shard: rootShard, Session: shard.(*wire.ShardReply).Results[0].GetSessionOpened().GetSession(),
				Sequence: sequence, Lowest: 1, Verbs: []*wire.Verb{{Verb: &wire.Verb_Symlink{Symlink: link}}},
			}
		},
		"mkdir": func(sequence uint64) wire.Message {
			return &wire.CdcRequest{
				Session: coordinator.(*wire.CdcReply).Session, Sequence: sequence, Lowest: 1,
				Op: &wire.CdcRequest_Mkdir{Mkdir: &wire.Mkdir{Dir: root, Name: fmt.Sprint("dir", sequence)}},
			}
		},
	} {
		// reportDisks may replace this value at any time, so each attempt sets it again.
		report := func(free uint64) {
			n.dataSpace.Store(&datadir.Space{Free: free, Capacity: 1 << 30})
			n.gossip.Update()
		}
		var first wire.Message
		wait.NoError(t, name+" succeeds", func() (err error) {
			report(1 << 30)
			first, err = send(request(1))
			return err
		})
		sequence := uint64(1)
		wait.Until(t, "a new "+name+" is refused", func() bool {
			report(0)
			sequence++
			_, err := send(request(sequence))
			return errors.Is(err, eggs.NoSpace)
		})
		if again, err := send(request(1)); err != nil || !proto.Equal(again.(proto.Message), first.(proto.Message)) {
			t.Errorf("the retry of %s returned %v (%v), want %v", name, again, err, first)
		}
	}
}
