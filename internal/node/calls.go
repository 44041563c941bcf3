package node

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// callNode sends one request to one node, which may be this one.
func (n *Node) callNode(ctx context.Context, to eggs.NodeID, m wire.Method, req, reply wire.Message) error {
	if to == n.id {
		msg, err := n.local(ctx, m, req)
		if err != nil {
			return err
		}
		return copyMessage(reply, msg)
	}
	_, err := n.client.CallNode(ctx, to, m, req, func() wire.Message { return reply })
	return err
}

// copyMessage copies an answer of this node into the caller's message.
func copyMessage(to, from wire.Message) error {
	b := make([]byte, from.SizeVT())
	if _, err := from.MarshalToSizedBufferVT(b); err != nil {
		return err
	}
	return to.UnmarshalVT(b)
}
