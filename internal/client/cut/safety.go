package cut

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Limits of CountSafety.
const (
	safetyShards     = 16   // shards that are queried concurrently
	safetyPage       = 2000 // spans of one query: about 20 ms of a node's time
	safetyUnreadable = 1000 // files that are listed; the counts include all
)

// CountSafety counts the unsafe files of all shards, assuming that exactly these disks can't be read: those in down
// temporarily, those in gone permanently. It also returns some of the files that are lost or unavailable then. It takes
// time in proportion to the files on these disks. It leaves out the shards among without.
func CountSafety(ctx context.Context, c *client.Client, down, gone []eggs.DiskID, without ...eggs.GroupID) (
	*wire.Safety, []eggs.InodeID, error,
) {
	const op = "CountSafety"
	var mu sync.Mutex
	var unreadable []eggs.InodeID
	sum := &wire.Safety{}
	add := func(page *wire.SafetyPage) {
		mu.Lock()
		defer mu.Unlock()
		safety.Add(sum, page.GetSafety())
		for _, id := range page.GetUnreadable() {
			if len(unreadable) < safetyUnreadable {
				unreadable = append(unreadable, eggs.InodeID(id))
			}
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(safetyShards)
	for shard := range uint32(eggs.Shards) {
		if slices.Contains(without, eggs.GroupID(shard)) {
			continue
		}
		group.Go(func() error {
			return countShard(ctx, c, shard, safety.Topology{Down: down, Gone: gone}.Query(safetyPage), add)
		})
	}
	if err := group.Wait(); err != nil {
		return nil, nil, rpc.Fail(op, 0, "", err)
	}
	slices.Sort(unreadable)
	return sum, unreadable, nil
}

func countShard(
	ctx context.Context, c *client.Client, shard uint32, q *wire.CountSafety, add func(*wire.SafetyPage),
) error {
	for {
		a, err := c.Query(ctx, &wire.ShardQuery{Shard: shard, Query: &wire.ShardQuery_CountSafety{CountSafety: q}})
		if err != nil {
			return err
		}
		page := a.GetCountSafety()
		if add(page); page == nil || page.End {
			return nil
		}
		q.After = page.Next
	}
}
