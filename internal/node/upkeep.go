package node

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Upkeep, the background maintenance, is garbage collection, usage reports, repair and scrubbing. Only a shard's leader
// does them for the shard, so they run on every node, whatever its roles.

// leads reports whether this node leads a shard's group, as far as it knows.
func (n *Node) leads(s eggs.ShardID) bool {
	g := n.host.Group(s.Group())
	return g != nil && g.Leads()
}

// isHeld reports whether the cluster was restored and the operator has not confirmed that yet. A node of a restored
// cluster assumes so until it has the facts.
func isHeld(n *Node) bool {
	f := n.router.Facts()
	return n.identity.Lineage != nil && f.GetCluster() == 0 || safety.HeldUntil(f, n.clock()) != 0
}

// collect runs the collector on the shards that this node leads.
func (n *Node) collect(ctx context.Context) {
	gc.NewCollector(gc.Config{
		Client: n.client, Interval: n.cfg.GCInterval, Logger: n.log, Event: n.events.add,
		Leads: func(s eggs.ShardID) bool { return n.leads(s) && !n.clockVerdict().pauses() && !isHeld(n) },
		Facts: n.router.Facts, Clock: n.clock,
	}).Run(ctx)
}

// reportUsage reports the usage of directories to their parents, for the shards that this node leads.
func (n *Node) reportUsage(ctx context.Context) {
	u := usage.NewReporter(usage.Config{
		Client: n.client, Logger: n.log,
		Changed: func(s eggs.ShardID) bool {
			shard := n.shards[s].Load()
			return shard != nil && shard.Unreported() > 0 && n.leads(s)
		},
	})
	n.usage.Store(u)
	u.Run(ctx)
}

// openMigrator makes the migrator, which repairs blocks, and the monitor that counts unsafe files.
func (n *Node) openMigrator() error {
	n.safety = safety.NewMonitor(ledShards{n}, n.log)
	n.migrator = repair.NewMigrator(repair.MigratorConfig{
		Client: n.client, Rate: n.cfg.RepairRate, Logger: n.log, Event: n.events.add,
		Leads: n.leads, Facts: n.router.Facts, Risks: n.risks, Disks: len(n.identity.Disks),
		Held: func() bool { return isHeld(n) },
		Send: func(ctx context.Context, to eggs.NodeID, r *wire.ReplaceBlocks) (*wire.ReplaceBlocksReply, error) {
			if to == n.id {
				return n.migrator.Serve(ctx, r)
			}
			return n.client.RequestReplacement(ctx, to, r)
		},
		Shapes: func(s eggs.ShardID) *wire.ColocatedSpans {
			if shard := n.shards[s].Load(); shard != nil {
				return shard.Shapes()
			}
			return nil
		},
		Bad: func(s eggs.ShardID) []*wire.BadBlock {
			if shard := n.shards[s].Load(); shard != nil {
				return shard.TakeBad()
			}
			return nil
		},
	})
	return nil
}

// serveReplacements returns the handler of a leader's requests for new blocks. The work ends with the request's
// deadline or with the node, and not with the leader's connection: that would waste it, and leave a scratch file.
func serveReplacements(n *Node) func(context.Context, *wire.ReplaceBlocks) (wire.Message, error) {
	return func(request context.Context, r *wire.ReplaceBlocks) (wire.Message, error) {
		deadline, ok := request.Deadline()
		if !ok {
			return answered(n.migrator.Serve(request, r))
		}
		ctx, cancel := context.WithDeadline(n.ctx, deadline)
		defer cancel()
		return answered(n.migrator.Serve(ctx, r))
	}
}

// scrub verifies the blocks of the shards that this node leads, slowly, until the disks scrub themselves.
func (n *Node) scrub(ctx context.Context) {
	s := repair.NewScrubber(repair.ScrubberConfig{
		Client: n.client, Rate: n.cfg.ScrubRate, Logger: n.log, Leads: n.leads, Bad: n.migrator.Report,
		Until: func() bool { return n.writes() >= wire.LargeClusterVersion },
	})
	n.scrubber.Store(s)
	s.Run(ctx)
}
