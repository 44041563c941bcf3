package raftshard

import (
	"fmt"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/replay"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// backfills counts the steps that migrated states have needed.
type backfills struct{ scans, assessments int }

// finish opens an old state as a new leader does. It applies the entries of the newest protocol that the shard asks
// for, and checks the invariants after each.
func (n *backfills) finish(t *testing.T, shard eggs.ShardID, mem *statestore.Memory) {
	g := &soloGroup{mem: mem, machine: NewMachine(shard, nil)}
	mem.Reopen(g.machine)
	b := &bench{g: g, shard: shard, s: New(Config{Shard: shard, Group: g, Machine: g.machine})}
	check := func(when any) (scanning bool) {
		view := mem.View()
		defer view.Close()
		for _, f := range Check(view, shard) {
			t.Fatalf("after %v: invariant %d: %s", when, f.Invariant, f.Text)
		}
		_, scanning = view.Get([]byte{tableLinkScan})
		return scanning
	}
	apply := func(v *wire.Verb) *wire.Result {
		reply := g.apply(encode(&wire.ShardEntry{Version: wire.MaxVersion, Request: b.request(v)})).(*wire.ShardReply)
		if reply.Error != nil {
			t.Fatalf("%v: %v", v, reply.Error)
		}
		return reply.Results[0]
	}
	// An idle shard gets no entry unless it asks for one.
	asksForScan := check("the old entries") || b.s.awaitsLinkScan()
	asksForAssessment := b.s.CountSafety(nil).GetAssess()
	b.session = apply(openVerb).GetSessionOpened().Session
	if check("the first new entry") && !asksForScan || b.s.CountSafety(nil).GetAssess() && !asksForAssessment {
		t.Error("the first new entry has started a backfill for which the idle shard did not ask")
	}
	const maxSteps = 1000
	for range maxSteps {
		switch {
		case check("a step of a backfill") || b.s.awaitsLinkScan():
			apply(scanVerb)
			n.scans++
		case b.s.CountSafety(nil).GetAssess():
			apply(&wire.Verb{Verb: &wire.Verb_AssessSpans{AssessSpans: &wire.AssessSpans{Limit: 2}}})
			n.assessments++
		default:
			return
		}
	}
	t.Errorf("the backfills have not ended after %d steps", maxSteps)
}

// selfSwapLog is the log of protocol31.log.gz that swaps a scratch span with itself, which no program does. It was
// recorded at a protocol that refuses this. From 26 on apply accepts it, and counts the block twice.
const selfSwapLog = 75

// TestMigratedStates: the state of each recording keeps its invariants when its next entries are of the newest
// protocol, and its backfills end.
func TestMigratedStates(t *testing.T) {
	var n backfills
	for _, protocol := range seed.Sample(t, []int{7}, []int{7, 13, 14, 15}) {
		t.Run(fmt.Sprint("protocol", protocol), func(t *testing.T) {
			eachLog(t, fmt.Sprintf("testdata/protocol%d.log.gz", protocol), func(t *testing.T, log string) {
				n.finish(t, eggs.Root.Shard(), replayLog(t, log))
			})
		})
	}
	// These are replayed just below each protocol that begins a backfill, and at the first and last migrated ones.
	for file, protocols := range map[string][]uint32{
		"protocol17": seed.Sample(t, []uint32{2}, []uint32{2, wire.LargeClusterVersion - 1, wire.MirrorsVersion}),
		"protocol31": seed.Sample(t, nil, []uint32{
			replay.AsRecorded, wire.LinkPlacesVersion - 1, wire.OpenFilesVersion - 1, wire.RetainedVersion - 1,
			wire.ErasedVersion,
		}),
	} {
		for i, log := range replay.Read(t, "testdata/"+file+".log.gz") {
			for _, protocol := range protocols {
				if i == selfSwapLog && file == "protocol31" && protocol >= wire.OpenFilesVersion {
					continue
				}
				t.Run(fmt.Sprintf("%s/%d/at%d", file, i, protocol), func(t *testing.T) {
					mem := statestore.NewMemory(log.Group, protocol17.New(log.Group))
					defer mem.Close()
					for _, entry := range log.Entries {
						protocol17.Apply(mem, entry, protocol)
					}
					n.finish(t, eggs.ShardID(log.Group), mem)
				})
			}
		}
	}
	if n.scans == 0 || n.assessments == 0 {
		t.Errorf("the recordings have needed only %+v", n)
	}
}
