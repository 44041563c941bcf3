package client

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// unlinkRequestsAtOnce bounds the concurrent requests of one UnlinkAll, and those that follow each refusal.
const unlinkRequestsAtOnce = 32

// Unlinking is the arguments of an Unlink, and its result.
type Unlinking struct {
	Dir    eggs.InodeID
	Name   string
	Target eggs.InodeID
	Err    error
}

// UnlinkAll is Unlink for many valid names, which share the commits of their shards. It never defers them.
func (c *Client) UnlinkAll(ctx context.Context, all []*Unlinking) {
	byShard := map[eggs.ShardID][]*Unlinking{}
	for _, u := range all {
		byShard[u.Dir.Shard()] = append(byShard[u.Dir.Shard()], u)
	}
	var requests errgroup.Group
	requests.SetLimit(unlinkRequestsAtOnce)
	for _, inShard := range byShard {
		for some := range slices.Chunk(inShard, maxJoined) {
			requests.Go(func() error {
				c.unlinkJoined(ctx, some)
				return nil
			})
		}
	}
	_ = requests.Wait() // each name has an error of its own
}

// unlinkJoined removes names of one shard in one request. That is atomic, so after a refusal each name gets a request
// and an outcome of its own. An unknown outcome is that of all: a second try could not tell its own effect.
func (c *Client) unlinkJoined(ctx context.Context, some []*Unlinking) {
	verbs := make([]*wire.Verb, len(some))
	for i, u := range some {
		verbs[i] = unlinkVerb(u.Dir, u.Name, u.Target)
	}
	reply, err := c.Shard(ctx, some[0].Dir.Shard(), verbs...)
	if err == nil || len(some) == 1 || !notApplied(reply, err) {
		for _, u := range some {
			u.Err = failIn("Unlink", u.Dir, u.Name, err)
		}
		return
	}
	var alone errgroup.Group
	alone.SetLimit(unlinkRequestsAtOnce)
	for _, u := range some {
		alone.Go(func() error {
			c.unlinkJoined(ctx, []*Unlinking{u})
			return nil
		})
	}
	_ = alone.Wait()
}
