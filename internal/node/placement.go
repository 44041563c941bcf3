package node

import (
	"context"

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

// retireDisks retires silent disks and drains read-only ones while this node leads the CDC.
func (n *Node) retireDisks(ctx context.Context) {
	placer.RetireDisks(ctx, placer.RetireConfig{
		Node: n.id, Client: n.client, Leads: n.replicas.leadsCDC, Facts: n.queryFacts, Members: n.gossip.View,
		Clock: n.clock.Now, Logger: n.log, Event: n.events.add,
	})
}
