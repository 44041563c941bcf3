package node

import (
	"context"

	"eggsfs/internal/node/placer"
)

// placeReplicas runs the placer while this node leads the CDC. A node may lead before it serves, and only then answers
// its own requests, so the placer waits for that.
func (n *Node) placeReplicas(ctx context.Context) {
	select {
	case <-n.serving:
	case <-ctx.Done():
		return
	case <-n.ctx.Done():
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
