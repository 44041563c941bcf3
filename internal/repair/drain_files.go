package repair

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Remaining counts the files that have blocks on draining disks, by what the drain waits for.
type Remaining struct {
	Linked  int // repair has to move their blocks
	Writing int // under construction: their blocks can be moved when they are closed
	Expired int // deleted files and replaced blocks: the collector has to erase them
}

// RemainingOn finds out why disks still hold blocks.
func RemainingOn(ctx context.Context, c client.Operator, disks []eggs.DiskID) (Remaining, error) {
	var mu sync.Mutex
	var total Remaining
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelCounts)
	for s := range eggs.Shards {
		group.Go(func() error {
			r, err := remainingIn(ctx, c, eggs.ShardID(s), disks)
			mu.Lock()
			defer mu.Unlock()
			total = Remaining{total.Linked + r.Linked, total.Writing + r.Writing, total.Expired + r.Expired}
			return err
		})
	}
	err := group.Wait()
	return total, err
}

func remainingIn(ctx context.Context, c client.Operator, s eggs.ShardID, disks []eggs.DiskID) (r Remaining, err error) {
	files, err := filesOnAny(ctx, c, s, disks)
	if err != nil || len(files) == 0 {
		return r, err
	}
	expired := make(map[eggs.InodeID]bool) // of transient files
	for after, end := files[0]-1, false; !end && after < files[len(files)-1]; {
		var some []client.TransientFile
		if some, _, end, err = c.ListTransient(ctx, s, after, page, false); err != nil {
			return r, err
		}
		for _, f := range some {
			after, expired[f.ID] = f.ID, f.Expired
		}
	}
	for _, id := range files {
		switch isExpired, transient := expired[id]; {
		case !transient:
			r.Linked++
		case isExpired:
			r.Expired++
		default:
			r.Writing++
		}
	}
	return r, nil
}
