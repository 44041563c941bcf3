package raftgroup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// Changes of a group's members. All are asked of the leader, and are
// done already when they change nothing. One runs at a time.

// pollTime is how often a change checks whether what it waits for has happened.
const pollTime = 2 * time.Millisecond

// beginChange checks that this node leads, and locks change, which the caller must unlock.
func (g *Group) beginChange(ctx context.Context, op string, node eggs.NodeID) (*leadership, error) {
	if node == 0 {
		return nil, eggs.E(op, eggs.Invalid, "no node")
	}
	for !g.change.TryLock() {
		if err := pause(ctx, g.done); err != nil {
			return nil, g.contextError(ctx, op)
		}
	}
	l, err := g.awaitLeadership(ctx, op)
	if err != nil {
		g.change.Unlock()
		return nil, err
	}
	return l, nil
}

func pause(ctx context.Context, done <-chan struct{}) error {
	t := time.NewTimer(pollTime)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-done:
		return raft.ErrRaftShutdown
	}
}

func (g *Group) enqueueTime(ctx context.Context) time.Duration {
	wait := enqueueTime
	if d, ok := ctx.Deadline(); ok {
		wait = max(min(wait, time.Until(d)), time.Millisecond)
	}
	return wait
}

// AddLearner makes node a member that gets all entries and has no vote. The
// node must have added the group.
func (g *Group) AddLearner(ctx context.Context, node eggs.NodeID) error {
	const op = "raftgroup.AddLearner"
	if _, err := g.beginChange(ctx, op, node); err != nil {
		return err
	}
	defer g.change.Unlock()
	m := g.members()
	if slices.Contains(m.voters, node) || slices.Contains(m.learners, node) {
		return nil
	}
	id := serverID(node)
	f := g.raft.AddNonvoter(id, raft.ServerAddress(id), 0, g.enqueueTime(ctx))
	return g.outcome(op, g.await(ctx, f))
}

// confirmMembers returns when the latest configuration is committed. A change that finds its work done calls it: the
// entry of an earlier attempt may be in this log only, and this node may have been deposed.
func (g *Group) confirmMembers(ctx context.Context, op string) error {
	return g.outcome(op, g.await(ctx, g.raft.Barrier(g.enqueueTime(ctx))))
}

// Promote makes a learner a voter, once it has caught up: a voter that is far
// behind would make every majority wait for it. It fails with Conflict if node
// is no member, and with Timeout if it does not catch up in time.
func (g *Group) Promote(ctx context.Context, node eggs.NodeID) error {
	const op = "raftgroup.Promote"
	l, err := g.beginChange(ctx, op, node)
	if err != nil {
		return err
	}
	defer g.change.Unlock()
	m := g.members()
	if slices.Contains(m.voters, node) {
		return g.confirmMembers(ctx, op)
	}
	if !slices.Contains(m.learners, node) {
		return &eggs.Error{
			Op: op, Name: "group " + g.id.String(), Kind: eggs.Conflict,
			Err: fmt.Errorf("node %s is no member", node),
		}
	}
	// The lag alone does not prove that the learner has a replica: the whole log may be shorter than promoteLag, and
	// its progress may date from an earlier membership. So it must also acknowledge the entry that added it.
	added := g.raft.LastIndex() // not before that entry
	for g.matched(node, l.term) < added || g.lag(node, l) > promoteLag {
		if !g.stillLeads(l) {
			return g.notLeader(op)
		}
		if pause(ctx, g.done) != nil {
			return g.contextError(ctx, op)
		}
	}
	id := serverID(node)
	f := g.raft.AddVoter(id, raft.ServerAddress(id), 0, g.enqueueTime(ctx))
	return g.outcome(op, g.await(ctx, f))
}

// promoteLag is how many entries a learner may lack when it becomes a voter. Under load some are always in flight.
const promoteLag = 64

// Remove takes a voter or learner out of the group. If it is this node itself,
// which leads, another one gets the leadership first and the answer is
// NotLeader, naming it.
func (g *Group) Remove(ctx context.Context, node eggs.NodeID) error {
	const op = "raftgroup.Remove"
	if node == g.host.cfg.Node {
		return g.removeSelf(ctx, op)
	}
	if _, err := g.beginChange(ctx, op, node); err != nil {
		return err
	}
	defer g.change.Unlock()
	m := g.members()
	if !slices.Contains(m.voters, node) && !slices.Contains(m.learners, node) {
		return g.confirmMembers(ctx, op)
	}
	if slices.Contains(m.voters, node) && len(m.voters) == 1 {
		return eggs.E(op, eggs.Conflict, "the last voter stays")
	}
	f := g.raft.RemoveServer(serverID(node), 0, g.enqueueTime(ctx))
	return g.outcome(op, g.await(ctx, f))
}

// removeSelf gives the leadership to another voter, since a leader can't remove itself. The answer is
// NotLeader, naming that voter: it has to remove this node.
func (g *Group) removeSelf(ctx context.Context, op string) error {
	l, err := g.awaitLeadership(ctx, op)
	if err != nil {
		return err
	}
	err = eggs.E(op, eggs.Conflict, "no other voter can lead")
	for _, n := range g.host.monitor.byFitness(g.members().voters) {
		if n == g.host.cfg.Node || g.lag(n, l) > closeEnough || !g.host.monitor.inContact(n) {
			continue
		}
		if err = g.Transfer(ctx, n); err == nil {
			return g.notLeader(op)
		}
	}
	return err
}
