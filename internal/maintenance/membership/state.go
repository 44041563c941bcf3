package membership

import (
	"context"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// drainCheckTime bounds the check whether a member is drained. It asks every shard, and states are needed most while a
// shard is down.
const drainCheckTime = 5 * time.Second

// Liveness returns "ready", "starting", "stalled" or "down" by a node's report, which is nil if it does not respond.
func Liveness(n *wire.NodeStatus) string {
	switch {
	case n == nil:
		return "down"
	case n.DataStalled:
		return "stalled"
	case n.Ready:
		return "ready"
	}
	return "starting"
}

// NodeState returns a node's Liveness, or how far it has left the cluster. "drained" means that it can be removed.
func (v *View) NodeState(ctx context.Context, f *wire.NodeFact) string {
	ctx, cancel := context.WithTimeout(ctx, drainCheckTime)
	defer cancel()
	switch status := v.responding[f.Id]; {
	case f.Removed:
		return "removed"
	case f.Lost:
		return "lost"
	case !f.Draining:
		return Liveness(status)
	case status == nil:
		return "down, draining"
	case v.NodeRemainder(ctx, f).Count == 0:
		return "drained"
	}
	return "draining"
}

// DiskState returns the state of a disk. "drained" means that it is empty, or has only garbage that it can't erase.
func (v *View) DiskState(ctx context.Context, f *wire.DiskFact) string {
	ctx, cancel := context.WithTimeout(ctx, drainCheckTime)
	defer cancel()
	switch status := v.served[f.Id]; {
	case f.Retired:
		return "retired"
	case status == nil:
		return "not served"
	case status.HungNs > 0:
		return "hung"
	case f.Draining && (status.Blocks == 0 || v.HasOnlyGarbage(ctx, eggs.DiskID(f.Id))):
		return "drained"
	case f.Draining:
		return "draining"
	case status.ReadOnly != "":
		return "read-only"
	case status.Corrupting:
		return "corrupting"
	case f.NoWrite:
		return "no-write"
	}
	return "ok"
}

// Protocol returns the cluster's protocol version by the newest facts, and how many members already speak a newer one.
func Protocol(st *client.ClusterStatus) (version uint32, next int) {
	newest := st.NewestFacts()
	for _, n := range newest.Nodes {
		if !n.Removed && !n.Lost && n.Protocol > newest.Protocol {
			next++
		}
	}
	return newest.Protocol, next
}
