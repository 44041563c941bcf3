package salvage

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// entry is an entry of some group's log.
type entry struct {
	group eggs.GroupID
	data  []byte
}

// recorder notes the entries that a machine applies.
type recorder struct {
	statestore.Machine
	log *[]entry
}

func (r recorder) Apply(tx statestore.Tx, e statestore.Entry) any {
	*r.log = append(*r.log, entry{e.Group, slices.Clone(e.Data)})
	return r.Machine.Apply(tx, e)
}

// survivor returns the replicas of a node that has received these entries.
func survivor(t *testing.T, log []entry) (Replay, func()) {
	store, err := statestore.Open("", statestore.Options{InMemory: true})
	require.NoError(t, err)
	return func(id eggs.GroupID, m statestore.Machine) (*statestore.Group, error) {
		g, err := store.Group(id, m)
		require.NoError(t, err)
		for _, e := range log {
			if e.group == id {
				g.Append(e.data)
			}
		}
		return g, nil
	}, func() { require.NoError(t, store.Close()) }
}

// history returns the entries of all groups, in the order of their commits, for some directory operations.
func history(t *testing.T) (log []entry) {
	open, closeStore := survivor(t, nil)
	defer closeStore()
	var groups [eggs.Groups]*statestore.Group
	machine := cdc.NewMachine()
	groups[eggs.CDCGroup], _ = open(eggs.CDCGroup, recorder{machine, &log})
	for s := range eggs.Shards {
		groups[s], _ = open(eggs.GroupID(s), recorder{raftshard.NewMachine(eggs.ShardID(s), nil), &log})
	}
	ctx, cancel := context.WithCancel(t.Context())
	l := &leader{ctx: ctx, groups: &groups, version: wire.MaxVersion, now: 1e18}
	defer l.engine.Wait()
	defer cancel()
	_, err := l.Do(ctx, &wire.ShardRequest{Shard: uint32(eggs.Root.Shard())}) // makes the root
	require.NoError(t, err)
	c := cdc.New(cdc.Config{Group: l, Machine: machine, Shards: l, Clock: l.clock})
	var session, sequence uint64
	do := func(r *wire.CdcRequest) *wire.CdcReply {
		r.Session, r.Sequence, r.Lowest = session, sequence, sequence
		sequence++
		reply, err := c.Do(ctx, r)
		require.NoError(t, err)
		require.NoError(t, reply.Error.AsError())
		return reply
	}
	session = do(&wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{}}}).Session
	do(&wire.CdcRequest{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{
		Node: &wire.NodeFact{Id: 1, Address: "a:1", Protocol: wire.MaxVersion},
	}}})
	root := uint64(eggs.Root)
	mkdir := func(name string) uint64 {
		return do(&wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: &wire.Mkdir{Dir: root, Name: name, Mode: 0o755}}}).Id
	}
	a, b := mkdir("a"), mkdir("b")
	do(&wire.CdcRequest{Op: &wire.CdcRequest_RenameDirectory{RenameDirectory: &wire.RenameDirectory{
		FromDir: root, From: "b", Target: b, ToDir: a, To: "b",
	}}})
	l.drain()
	do(&wire.CdcRequest{Op: &wire.CdcRequest_Rmdir{Rmdir: &wire.Rmdir{Dir: a, Name: "b"}}})
	volume := &wire.Mkdir{Dir: root, Name: "volume", NewVolume: &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}}
	inside := &wire.Mkdir{Dir: do(&wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: volume}}).Id, Name: "inside"}
	do(&wire.CdcRequest{Op: &wire.CdcRequest_Mkdir{Mkdir: inside}})
	mkdir("last")
	l.drain()
	return log
}

// salvaged opens a survivor and returns its faults, with those of the coordinator's own invariants. It checks that the
// next transaction gets an id that no shard has seen.
func salvaged(t *testing.T, log []entry) (faults []*wire.Fault) {
	replay, closeStore := survivor(t, log)
	defer closeStore()
	s, err := Open(replay, nil)
	require.NoError(t, err)
	view := s.groups[eggs.CDCGroup].View()
	defer view.Close()
	state := &wire.CdcState{}
	value, _ := view.Get([]byte{0x01}) // see "Formats" in package cdc
	require.NoError(t, state.UnmarshalVT(value))
	for _, e := range log {
		var shard wire.ShardEntry
		if e.group == eggs.CDCGroup || shard.UnmarshalVT(e.data) != nil {
			continue
		}
		for _, step := range append(shard.Request.GetSteps(), shard.Request) {
			if id := step.GetFence().GetTransaction(); id >= state.NextTransaction {
				t.Errorf("transaction %d would be used again", id)
			}
		}
	}
	return append(s.Faults, cdc.Check(view)...)
}

// TestUnfinishedTransactions: the cluster may stop after any entry, in the middle of a transaction.
func TestUnfinishedTransactions(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		log := history(t)
		for n := 1; n <= len(log); n++ {
			if faults := salvaged(t, log[:n]); len(faults) > 0 {
				t.Errorf("after %d of %d entries: %v", n, len(log), faults)
			}
		}
	})
}

// TestCoordinatorBehind: the survivor's coordinator may lack entries whose effects its shards have. Shards would refuse
// its old transactions forever, and answer its new ones from memory. It once also removed a preallocated inode that had
// become a directory with a name.
func TestCoordinatorBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		log := history(t)
		for n, l := range slices.Backward(log) {
			if l.group != eggs.CDCGroup {
				continue
			}
			log = slices.Delete(log, n, n+1)
			if faults := salvaged(t, log); len(faults) > 0 {
				t.Errorf("without the coordinator's entries from %d on: %v", n, faults)
			}
		}
	})
}

// TestShardBehind: what a shard has missed of finished transactions can't be recovered, and must be reported.
func TestShardBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		log := history(t)
		last := len(log) - 1
		for log[last].group != eggs.Root.Shard().Group() {
			last--
		}
		faults := salvaged(t, slices.Delete(log, last, last+1)) // the name of the last directory
		if len(faults) != 1 || faults[0].Invariant != 8 {
			t.Errorf("got %s, want one directory without a name", fmt.Sprint(faults))
		}
	})
}
