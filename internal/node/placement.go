package node

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/node/placer"
)

// awaitServing waits until this node answers its own requests, which may be after it has begun to lead a group. It
// returns false if ctx or the node ends first.
func (n *Node) awaitServing(ctx context.Context) bool {
	select {
	case <-n.serving:
		return true
	case <-ctx.Done():
	case <-n.ctx.Done():
	}
	return false
}

// placeReplicas runs the placer while this node leads the CDC.
func (n *Node) placeReplicas(ctx context.Context) {
	if !n.awaitServing(ctx) {
		return
	}
	placer.Run(ctx, placer.Config{
		Facts: n.replicas.cdcState, Groups: n.replicas, Alive: n.aliveNodes, Members: n.gossip.View, Record: n.record,
		Call: n.callNode, Logger: n.log, Event: n.events.add,
	})
}

// watchDisks decides about silent and read-only disks while this node leads the CDC.
func (n *Node) watchDisks(ctx context.Context) {
	vacancies := repair.Vacancies{}
	placer.WatchDisks(ctx, placer.DiskConfig{
		Client: n.client, Leads: n.replicas.leadsCDC, Facts: n.queryFacts, Members: n.gossip.View,
		Unused: func(ctx context.Context, d eggs.DiskID) bool { return vacancies.Vacant(ctx, n.client, d) },
		Clock:  n.clock.Now, Logger: n.log, Event: n.events.add,
	})
}
