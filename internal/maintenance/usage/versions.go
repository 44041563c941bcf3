package usage

import (
	"cmp"
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// compareVersions asks the shards of moved files what they share with their next versions, and tells their directories.
func (u *Reporter) compareVersions(ctx context.Context, pairs []*wire.VersionPair) error {
	byFile := map[eggs.ShardID][]*wire.VersionPair{}
	for _, p := range pairs {
		shard := eggs.InodeID(p.File).Shard()
		byFile[shard] = append(byFile[shard], p)
	}
	var counts shardVerbs
	err := eachShard(byFile, func(shard eggs.ShardID, pairs []*wire.VersionPair) error {
		for some := range slices.Chunk(pairs, batch) {
			compare := &wire.ShardQuery_CompareVersions{CompareVersions: &wire.VersionPairs{Pairs: some}}
			ans, err := u.c.Query(ctx, &wire.ShardQuery{Shard: uint32(shard), Query: compare})
			if err != nil {
				return err
			}
			for _, p := range ans.GetCompareVersions().GetPairs() {
				counts.add(eggs.InodeID(p.Dir).Shard(), &wire.Verb{Verb: &wire.Verb_CountVersion{CountVersion: p}})
			}
		}
		return nil
	})
	return cmp.Or(err, eachShard(counts.all, func(shard eggs.ShardID, verbs []*wire.Verb) error {
		slices.SortFunc(verbs, func(a, b *wire.Verb) int { // a simulation needs the same requests in every run
			return cmp.Compare(a.GetCountVersion().Time, b.GetCountVersion().Time)
		})
		_, err := u.send(ctx, shard, verbs)
		return err
	}))
}
