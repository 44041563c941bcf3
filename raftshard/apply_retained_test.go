package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// sumVerbs returns a report and its receipt.
func sumVerbs(sum *wire.RetainedSum) []*wire.Verb {
	return []*wire.Verb{
		{Verb: &wire.Verb_ReportRetained{ReportRetained: sum}}, {Verb: &wire.Verb_RetainedReported{RetainedReported: sum}},
	}
}

// relister is a machine whose entries run RelistSums.
type relister struct {
	*Machine
	sums []*wire.RetainedSum
}

func (r relister) Apply(tx statestore.Tx, _ statestore.Entry) any {
	return RelistSums(tx, r.shard, r.sums)
}

// TestRetainedSumsAfterRestore: a backup may have a directory from before a report, or from after a later one.
func TestRetainedSumsAfterRestore(t *testing.T) {
	for _, parentIsNewer := range []bool{false, true} {
		x := newLinkShard(t, eggs.Root.Shard())
		listed := func() []*wire.RetainedSum {
			return x.query(&wire.ShardQuery{Query: &wire.ShardQuery_ListUsage{ListUsage: &wire.ListUsage{}}}).GetListUsage().Retained
		}
		x.want(succeeds, &wire.Verb{Verb: &wire.Verb_Symlink{Symlink: &wire.Symlink{Dir: x.dir, Name: "f", Target: []byte("12345")}}})
		x.unlink("f")
		sum := listed()[0]
		x.want(succeeds, sumVerbs(sum)[1])
		if parentIsNewer {
			sum.Bytes, sum.Stamp = 99, sum.Stamp+60e9
			x.want(succeeds, sumVerbs(sum)[0])
		}
		view := x.g.mem.View()
		var shards [eggs.Shards]statestore.Reader
		for i := range shards {
			shards[i] = view
		}
		disputed := DisputedSums(&shards)[x.shard]
		view.Close()
		x.g.mem.Reopen(relister{x.g.machine, disputed})
		err, _ := x.g.mem.Apply([]byte{0}).(error)
		require.NoError(t, err)
		x.g.mem.Reopen(x.g.machine)
		for _, sum := range listed() {
			x.want(succeeds, sumVerbs(sum)...)
		}
		x.want(succeeds, sumVerbs(&wire.RetainedSum{Dir: sum.Dir, Volume: x.dir, Shard: sum.Shard ^ 1, Bytes: 7, Stamp: 1})...)
		if got := x.stat(uint64(eggs.Root)).Usage.GetRetained(); got != 5 {
			t.Errorf("newer parent %t: it counts %d retained bytes, want 5 and none of another volume", parentIsNewer, got)
		}
	}
}
