package node

import (
	"context"

	"eggsfs/internal/backoff"
)

// watchOutages records the crashes of this node, and the dropouts of its disks.
func (n *Node) watchOutages(ctx context.Context) {
	record := &n.stats.outages
	check := func(err error) {
		if err != nil {
			n.log.Warn("recurring outages may go unreported", "err", err)
		}
	}
	check(record.Start(n.cfg.Data, n.clock.Now()))
	for running := true; running; running = backoff.Sleep(ctx, diskEvery) {
		if disks := n.blocks.Disks(); ctx.Err() == nil {
			check(record.Observe(disks, n.clock.Now()))
		}
	}
	if !n.failure.happened.Load() {
		check(record.Stop())
	}
}
