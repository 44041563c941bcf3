package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// Transfer moves the leadership to a voter. New proposals wait meanwhile. Afterwards they go on here, or fail
// with NotLeader. So no proposal ends Indeterminate because of a transfer.
func (g *Group) Transfer(ctx context.Context, node eggs.NodeID) error {
	const op = "raftgroup.Transfer"
	l, err := g.beginChange(ctx, op, node)
	if err != nil {
		return err
	}
	defer g.change.Unlock()
	if node == g.host.cfg.Node {
		return nil
	}
	if !slices.Contains(g.members().voters, node) {
		return &eggs.Error{
			Op: op, Name: "group " + g.id.String(), Kind: eggs.Conflict,
			Err: fmt.Errorf("node %s is no voter", node),
		}
	}
	ctx, cancel := context.WithTimeout(ctx, transferTime)
	defer cancel()
	// Before proposals have to wait, the node must show that it stores entries: its replica may be stopped.
	for last := g.raft.LastIndex(); g.matched(node, l.term) < last || g.lag(node, l) > closeEnough; {
		if !g.stillLeads(l) {
			return g.notLeader(op)
		}
		if pause(ctx, g.done) != nil {
			return g.transferFailed(op, "the node is too far behind")
		}
	}
	held := &transferPause{over: make(chan struct{})}
	g.paused.Store(held)
	defer func() {
		g.paused.Store(nil)
		close(held.over)
	}()
	for g.unanswered.Load() > 0 || g.emptyEntries.Load() > 0 || g.lag(node, l) > 0 {
		if !g.stillLeads(l) {
			return g.notLeader(op)
		}
		if pause(ctx, g.done) != nil {
			return g.transferFailed(op, "the node does not catch up")
		}
	}
	id := serverID(node)
	err = g.trans.TimeoutNow(id, raft.ServerAddress(id), nil, &raft.TimeoutNowResponse{})
	if err != nil {
		return &eggs.Error{Op: op, Name: "group " + g.id.String(), Kind: eggs.Unavailable, Err: err}
	}
	for {
		row := g.host.leaders.get(g.id)
		if row.term > l.term && row.node != 0 {
			if row.node != node {
				return g.transferFailed(op, "another node took over")
			}
			break
		}
		if pause(ctx, g.done) != nil {
			return g.transferFailed(op, "the node does not take over")
		}
	}
	return nil
}

// transferFailed is the error of a transfer after which this node still leads.
func (g *Group) transferFailed(op, why string) error {
	return &eggs.Error{
		Op: op, Name: "group " + g.id.String(), Kind: eggs.Unavailable,
		Err: errors.New(why),
	}
}

// transferPause makes new proposals wait while the leadership is being moved, so that none is in flight when
// it goes.
type transferPause struct{ over chan struct{} }

// proposeEmpty appends an empty entry, unless the leadership is being moved. A transfer waits for it as for any other
// proposal: a target that lacked the entry would lose its election, and leave the group without a leader for a while.
func (g *Group) proposeEmpty(l *leadership) {
	g.emptyEntries.Add(1)
	defer g.emptyEntries.Add(-1)
	if g.paused.Load() == nil {
		_ = g.await(l.ctx, g.raft.Barrier(enqueueTime))
	}
}
