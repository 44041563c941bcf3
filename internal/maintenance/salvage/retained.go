package salvage

import (
	"cmp"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// ReconcileRetained has the shards report those sums of retained bytes again about which they disagree. A report
// changes two shards without a transaction, and they may be of different moments.
func ReconcileRetained(groups Groups) (err error) {
	for shard, sums := range disputedSums(groups) {
		groups.Edit(shard.Group(), func(tx statestore.Tx) { err = cmp.Or(err, raftshard.RelistSums(tx, shard, sums)) })
	}
	return err
}

func disputedSums(groups Groups) map[eggs.ShardID][]*wire.RetainedSum {
	var shards [eggs.Shards]statestore.Reader
	for i := range shards {
		view := groups.View(eggs.GroupID(i))
		defer view.Close()
		shards[i] = view
	}
	return raftshard.DisputedSums(&shards)
}
