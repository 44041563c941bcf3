package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// SurveyNow is Snapshot.Survey of a group's present state. It calls restart before the first piece, and whenever it
// begins anew with another leader: the pieces that f got before that do not count.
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
	err := c.rpc.Stream(ctx, node, wire.MethodSurveyGroup, q, func(b []byte) error {
		s := &wire.Survey{}
		if err := s.UnmarshalVT(b); err != nil {
			return &eggs.Error{Kind: eggs.Invalid, Err: err}
		}
		return f(s)
	})
	return fail("Survey", 0, "group "+eggs.GroupID(q.Group).String(), err)
}

// HashGroups passes to f the checksums of one node's replicas, as wire.HashGroups says.
func (c *Client) HashGroups(ctx context.Context, node eggs.NodeID, q *wire.HashGroups, f func(*wire.GroupHash)) error {
	err := c.rpc.Stream(ctx, node, wire.MethodHashGroups, q, func(b []byte) error {
		h := &wire.GroupHash{}
		if err := h.UnmarshalVT(b); err != nil {
			return &eggs.Error{Kind: eggs.Invalid, Err: err}
		}
		f(h)
		return nil
	})
	return fail("HashGroups", 0, node.String(), err)
}
