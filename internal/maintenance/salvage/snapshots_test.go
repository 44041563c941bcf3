package salvage

import (
	"context"
	"slices"
	"strings"
	"testing"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// script writes the logs of a cluster by hand.
type script struct {
	log                      []entry
	clock                    int64
	session, sequence, epoch uint64
}

// newScript begins with a session and the cluster's protocol.
func newScript(t *testing.T) *script {
	s := &script{clock: 1e18}
	open, closeStore := survivor(t, nil)
	defer closeStore()
	var groups [eggs.Groups]*statestore.Group
	machine := cdc.NewMachine()
	groups[eggs.CDCGroup], _ = open(eggs.CDCGroup, recorder{machine, &s.log})
	ctx, cancel := context.WithCancel(t.Context())
	l := &leader{ctx: ctx, groups: &groups, now: eggs.Time(s.clock)}
	defer l.engine.Wait()
	defer cancel()
	reply, err := cdc.New(cdc.Config{Group: l, Machine: machine, Shards: l, Clock: l.clock}).
		Do(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_OpenSession{OpenSession: &wire.OpenSession{}}})
	require.NoError(t, err)
	s.session = reply.Session
	s.coordinator(&wire.CdcEntry{Begin: []*wire.CdcRequest{{Op: &wire.CdcRequest_PutNode{PutNode: &wire.PutNode{
		Node: &wire.NodeFact{Id: 1, Address: "a:1", Protocol: wire.MaxVersion},
	}}}}})
	return s
}

func (s *script) coordinator(e *wire.CdcEntry) {
	e.Version, e.Clock = wire.MaxVersion, s.clock
	for _, r := range e.Begin {
		s.sequence++
		r.Session, r.Sequence = s.session, s.sequence
	}
	data, _ := e.MarshalVT()
	s.log = append(s.log, entry{eggs.CDCGroup, data})
}

// step logs a step in the first n shards.
func (s *script) step(n uint32, step *wire.EpochStep) {
	for shard := range n {
		e := &wire.ShardEntry{Version: wire.MaxVersion, Clock: s.clock, Request: &wire.ShardRequest{Shard: shard, Epoch: step}}
		data, _ := e.MarshalVT()
		s.log = append(s.log, entry{eggs.GroupID(shard), data})
	}
}

// snapshot creates snapshots of the root that expire at once, in an epoch that the first n shards have received.
func (s *script) snapshot(n uint32, names ...string) {
	s.epoch++
	s.coordinator(&wire.CdcEntry{OpenEpoch: true})
	s.step(n, &wire.EpochStep{Kind: wire.EpochStep_START, Epoch: s.epoch})
	commit := &wire.CdcEntry{CommitEpoch: s.epoch}
	for _, name := range names {
		commit.Begin = append(commit.Begin, &wire.CdcRequest{Op: &wire.CdcRequest_MakeSnapshot{
			MakeSnapshot: &wire.MakeSnapshot{Root: uint64(eggs.Root), Name: name, ExpireAfterNs: 1},
		}})
	}
	s.coordinator(commit)
}

// TestSalvagedSnapshots: a snapshot is kept whole or dropped by name, whichever groups are behind. The transaction that
// Open has to finish gives a snapshotter the time to expire and unpin what it must not.
func TestSalvagedSnapshots(t *testing.T) {
	unpin := func(removals uint64, pinned ...uint64) func(*script) {
		return func(s *script) {
			s.step(1, &wire.EpochStep{Kind: wire.EpochStep_UNPIN, Epoch: 2, Pinned: pinned, Removals: removals})
		}
	}
	for _, c := range []struct {
		what, dropped string
		then          func(*script)
		epoch         uint64
	}{
		{"all groups agree", "", func(*script) {}, 2},
		{"a shard lacks an epoch", "d", func(s *script) { s.snapshot(eggs.Shards-1, "d") }, 3},
		{"the coordinator lacks an epoch", "", func(s *script) {
			s.step(1, &wire.EpochStep{Kind: wire.EpochStep_START, Epoch: 7})
		}, 7},
		{"an epoch is open", "", func(s *script) { s.coordinator(&wire.CdcEntry{OpenEpoch: true}) }, 3},
		{"the coordinator lacks a removal that has unpinned an epoch", "c", unpin(1, 1), 2},
		{"it lacks another removal, too", "a b c", unpin(2, 1), 2},
	} {
		bubble.Run(t, func(t *testing.T) {
			s := newScript(t)
			s.snapshot(eggs.Shards, "a", "b")
			s.snapshot(eggs.Shards, "c")
			s.clock += 1e9
			s.step(1, &wire.EpochStep{Kind: wire.EpochStep_UNPIN})
			c.then(s)
			s.coordinator(&wire.CdcEntry{Begin: []*wire.CdcRequest{
				{Op: &wire.CdcRequest_Mkdir{Mkdir: &wire.Mkdir{Dir: uint64(eggs.Root), Name: "d"}}},
			}})
			replay, closeStore := survivor(t, s.log)
			defer closeStore()
			state, err := Open(replay, nil)
			require.NoError(t, err)
			var dropped []string
			for _, d := range state.Dropped {
				dropped = append(dropped, d.Name)
			}
			view, first := state.View(eggs.CDCGroup), state.View(0)
			defer view.Close()
			defer first.Close()
			machine := cdc.NewMachine()
			machine.Restored(view)
			catalog, faults := machine.Catalog(), slices.Concat(state.Faults, cdc.Check(view))
			if strings.Join(dropped, " ") != c.dropped || len(catalog.Snapshots)+len(dropped) != int(s.sequence)-2 ||
				catalog.Closed != c.epoch || catalog.Removals < raftshard.ProgressOf(first).Epochs.Removals ||
				len(faults) > 0 {
				t.Errorf("%s: dropped are %v, the catalog is %v, and the faults are %v", c.what, state.Dropped, catalog, faults)
			}
		})
	}
}
