package node

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const (
	asksLeaders     = "asking the leaders how far the groups are"
	askLeadersRetry = 100 * time.Millisecond
	askLeadersLimit = 16 // requests at a time
)

// catchUp knows what a starting node must have stored before it is ready. A follower's own commit index never exceeds
// its log, so it does not show what the node has missed. The node therefore asks the leaders for theirs, once.
// It is safe for concurrent use.
type catchUp struct {
	committed atomic.Pointer[map[eggs.GroupID]uint64] // nil until all leaders have answered
}

// learn asks the leader of each group. It succeeds only if all answer.
func (c *catchUp) learn(leaders map[eggs.GroupID]eggs.NodeID, ask func(eggs.NodeID, *wire.NodeStatus) error) error {
	statuses := map[eggs.NodeID]*wire.NodeStatus{}
	var asking errgroup.Group
	asking.SetLimit(askLeadersLimit)
	for _, node := range leaders {
		if statuses[node] == nil {
			st := &wire.NodeStatus{}
			statuses[node] = st
			asking.Go(func() error { return ask(node, st) })
		}
	}
	if err := asking.Wait(); err != nil {
		return err
	}
	committed := map[eggs.GroupID]uint64{}
	for _, st := range statuses {
		for _, g := range st.Groups { // a leadership may have moved, and any replica's commit index is a lower bound
			id := eggs.GroupID(g.Group)
			committed[id] = max(committed[id], g.Committed)
		}
	}
	c.committed.Store(&committed)
	return nil
}

// waiting returns what the replicas still lack, or "". stored has the last index of each one's log.
func (c *catchUp) waiting(stored map[eggs.GroupID]uint64) string {
	committed := c.committed.Load()
	if committed == nil {
		return asksLeaders
	}
	var groups, entries uint64
	for id, last := range stored {
		if want := (*committed)[id]; last < want {
			groups, entries = groups+1, entries+want-last
		}
	}
	if groups == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d groups catch up, %d entries behind their leaders", groups, len(stored), entries)
}

// askLeaders runs catchUp.learn for this node's replicas.
func (n *Node) askLeaders(ctx context.Context) error {
	ctx, cancel := progress.WithTimeout(ctx, dialTimeout)
	defer cancel()
	known, _ := n.replicas.host.Leaders()
	leaders := map[eggs.GroupID]eggs.NodeID{}
	for id := range n.storedIndexes(n.router.Facts()) {
		switch known[id] {
		case 0:
			return eggs.E("node.Ready", eggs.NotLeader, fmt.Sprintf("group %s has no leader", id))
		case n.id:
		default:
			leaders[id] = known[id]
		}
	}
	return n.replicas.catchUp.learn(leaders, func(node eggs.NodeID, st *wire.NodeStatus) error {
		return n.callNode(ctx, node, wire.MethodNodeStatus, &wire.GetNodeStatus{GroupsOnly: true}, st)
	})
}

// storedIndexes returns the last index in the log of each group in which this node votes and does not lead.
func (n *Node) storedIndexes(facts *wire.Facts) map[eggs.GroupID]uint64 {
	stored := map[eggs.GroupID]uint64{}
	for _, g := range facts.GetGroups() {
		id := eggs.GroupID(g.Group)
		here := n.replicas.Group(id)
		if here != nil && !here.Leads() && !n.replicas.isStopped(id) && slices.Contains(g.Voters, uint64(n.id)) {
			stored[id] = here.LastIndex()
		}
	}
	return stored
}

// missedEntries returns what this node has not stored of the entries that were committed while it was away, or "". It
// applies only until the node is ready for the first time, and not while the node lacks the space for them.
func (n *Node) missedEntries(facts *wire.Facts) string {
	space := n.dataSpace.Load()
	if n.mayLag() > 0 || space != nil && (space.Short(n.cfg.Reserve) || len(space.Oversized) > 0) {
		return ""
	}
	return n.replicas.catchUp.waiting(n.storedIndexes(facts))
}
