package cut

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// Survey streams to f a group's references to other groups and to disks. It fills in q.Cut itself.
func (c *Cut) Survey(ctx context.Context, q *wire.SurveyGroup, f func(*wire.Survey) error) error {
	node, id, err := c.Holder(ctx, eggs.GroupID(q.Group))
	if err != nil {
		return rpc.Fail("Survey", 0, "", err)
	}
	return survey(ctx, c.nodes, node, &wire.SurveyGroup{Cut: id, Group: q.Group, Parts: q.Parts, Find: q.Find}, f)
}

// Copy streams a group's whole state to f.
func (c *Cut) Copy(ctx context.Context, g eggs.GroupID, f func(*wire.Pairs) error) error {
	node, id, err := c.Holder(ctx, g)
	if err == nil {
		err = c.nodes.Stream(ctx, node, wire.MethodCopyGroup, &wire.CopyGroup{Cut: id, Group: uint32(g)}, decoding(f))
	}
	return rpc.Fail("Copy", 0, "group "+g.String(), err)
}

// SurveyNow is Cut.Survey of a group's current state. It calls restart before the first message, and again
// whenever it starts over with another leader; earlier messages are then void.
func SurveyNow(
	ctx context.Context, c *client.Client, q *wire.SurveyGroup, restart func(), f func(*wire.Survey) error,
) error {
	return c.Connection().RPC.WithLeader(ctx, eggs.GroupID(q.Group), func(leader eggs.NodeID) error {
		restart()
		if leader == 0 {
			return eggs.E("", eggs.Unavailable, "the group has no leader now")
		}
		return survey(ctx, c.Connection().RPC, leader, q, f)
	})
}

func survey(ctx context.Context, nodes Nodes, node eggs.NodeID, q *wire.SurveyGroup, f func(*wire.Survey) error) error {
	err := nodes.Stream(ctx, node, wire.MethodSurveyGroup, q, decoding(f))
	return rpc.Fail("Survey", 0, "group "+eggs.GroupID(q.Group).String(), err)
}

// HashGroups streams the checksums of one node's replicas to f; see wire.HashGroups.
func HashGroups(
	ctx context.Context, c *client.Client, node eggs.NodeID, q *wire.HashGroups, f func(*wire.GroupHash),
) error {
	err := c.Connection().RPC.Stream(ctx, node, wire.MethodHashGroups, q, decoding(func(h *wire.GroupHash) error {
		f(h)
		return nil
	}))
	return rpc.Fail("HashGroups", 0, node.String(), err)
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
