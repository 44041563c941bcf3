package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// SurveyNow is Snapshot.Survey of a group's current state. It calls restart before the first message, and again
// whenever it starts over with another leader; earlier messages are then void.
func (c *Client) SurveyNow(ctx context.Context, q *wire.SurveyGroup, restart func(), f func(*wire.Survey) error) error {
	return c.rpc.WithLeader(ctx, eggs.GroupID(q.Group), func(leader eggs.NodeID) error {
		restart()
		if leader == 0 {
			return eggs.E("", eggs.Unavailable, "the group has no leader now")
		}
		return c.survey(ctx, leader, q, f)
	})
}

func (c *Client) survey(ctx context.Context, node eggs.NodeID, q *wire.SurveyGroup, f func(*wire.Survey) error) error {
	err := c.rpc.Stream(ctx, node, wire.MethodSurveyGroup, q, decoding(f))
	return fail("Survey", 0, "group "+eggs.GroupID(q.Group).String(), err)
}

// HashGroups streams the checksums of one node's replicas to f; see wire.HashGroups.
func (c *Client) HashGroups(ctx context.Context, node eggs.NodeID, q *wire.HashGroups, f func(*wire.GroupHash)) error {
	err := c.rpc.Stream(ctx, node, wire.MethodHashGroups, q, decoding(func(h *wire.GroupHash) error {
		f(h)
		return nil
	}))
	return fail("HashGroups", 0, node.String(), err)
}

// decoding adapts f to a stream of encoded messages.
func decoding[M any, P interface {
	*M
	wire.Message
}](f func(P) error) func([]byte) error {
	return func(b []byte) error {
		m := P(new(M))
		if err := m.UnmarshalVT(b); err != nil {
			return &eggs.Error{Kind: eggs.Invalid, Err: err}
		}
		return f(m)
	}
}
