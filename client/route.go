package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Router knows the newest cluster map. Both methods are cheap and safe for concurrent use.
type Router interface {
	// Routes returns the newest map, which nobody changes any more; nil before the first.
	Routes() *wire.Routes
	// Changed returns a channel that is closed when there is a newer map than at the call.
	Changed() <-chan struct{}
}

// Invalidator is a Router that can be told that its cluster map seems to be out of date: requests find no leader where
// it names one.
type Invalidator interface{ Invalidate() }

// Doubter is an Invalidator by its old name.
//
// Deprecated: implement Invalidator.
type Doubter interface{ Doubt() }

// invalidate tells a Router that its cluster map seems to be out of date, if it wants to know.
func invalidate(r Router) {
	switch r := r.(type) {
	case Invalidator:
		r.Invalidate()
	case Doubter:
		r.Doubt()
	}
}

// Routes is the cluster map by which requests are routed. It must not be changed.
func (c *Client) Routes() *wire.Routes { return c.rpc.Map().Routes }

// CallNode sends one request to one node, once, and waits at most 5 s. The answer is what reply makes, or a message
// that belongs to this node itself and must only be read. Kinds as wire.Conn.Call.
func (c *Client) CallNode(ctx context.Context, node eggs.NodeID, m wire.Method, req wire.Message,
	reply func() wire.Message,
) (wire.Message, error) {
	return c.rpc.CallNode(ctx, node, m, req, reply)
}
