package repair

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/safety"
	"eggsfs/wire"
)

// crowdedLongest is the longest pause between two attempts at files that would not survive the loss of a node. Some
// stay so, because their policy does not fit the nodes.
const crowdedLongest = time.Hour

// crowded balances the files that a shard lists as crowded. The passes over all files miss those that were still open,
// and status reports them until they are balanced.
func (s *balancer) crowded(ctx context.Context, id eggs.ShardID, p *balancePass) {
	if s.m.cfg.Risks(id)&safety.Crowded == 0 {
		p.crowded = backoff.Pause{}
		return
	}
	if !p.crowded.Over(time.Now()) {
		return
	}
	var group errgroup.Group
	group.SetLimit(s.m.cfg.Parallel)
	err := s.m.listUnsafe(ctx, id, wire.ListUnsafe_CROWDED, func(ids []uint64) bool {
		for _, file := range ids {
			if s.limit.Wait(ctx) == nil {
				group.Go(func() error { return s.file(ctx, eggs.InodeID(file)) })
			}
		}
		return s.m.cfg.Leads(id)
	})
	if err = cmp.Or(err, group.Wait()); err != nil && ctx.Err() == nil {
		s.m.log.Info("crowded spans could not be balanced", "shard", id, "err", err)
	}
	p.crowded = p.crowded.Double(time.Now(), s.m.cfg.GrowthDelay, crowdedLongest)
}
