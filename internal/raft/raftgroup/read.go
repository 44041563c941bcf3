package raftgroup

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

const opRead = "raftgroup.Read"

// Read returns the state of an instant between the call and the return. All that was acknowledged before the
// call is in it. It writes nothing anywhere.
//
// These steps, in this order, make it linearizable:
//
//   - An entry of our term has been applied here. The term is recorded.
//   - The commit index is recorded. It covers all that this leadership and those before it acknowledged.
//   - A majority of the voters of the latest configuration confirms that it is in the same term. So no later
//     leader acknowledged anything before the commit index was recorded.
//   - This node still leads in that term, and its state reaches the recorded index.
//
// No clock decides anything. Read fails with NotLeader, Unavailable, Canceled or Timeout.
func (g *Group) Read(ctx context.Context) (statestore.View, error) {
	const op = opRead
	l, err := g.awaitLeadership(ctx, op)
	if err != nil {
		return nil, err
	}
	index := g.raft.CommitIndex()
	m := g.members()
	if len(m.voters) > 1 || !m.votes {
		a := g.host.reads.join(g, l.term, m)
		select {
		case <-a.done:
		case <-ctx.Done():
			return nil, g.contextError(ctx, op)
		case <-g.done:
			return nil, g.notLeader(op)
		}
		if a.err != nil && g.stillLeads(l) {
			return nil, &eggs.Error{
				Op: op, Name: "group " + g.id.String(),
				Kind: eggs.Unavailable, Err: a.err,
			}
		}
	}
	if !g.stillLeads(l) {
		return nil, g.notLeader(op)
	}
	if err := g.waitApplied(ctx, op, l, index); err != nil {
		return nil, err
	}
	return g.replica.state.View(), nil
}
