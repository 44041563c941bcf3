// Package probe finds out who is at a network address, and by which address others reach this machine. A node uses it
// before it has routes or a client, and for nodes of other clusters.
//
// It draws no conclusions: packages node, datadir and restore decide about clones, new clusters and restores.
package probe

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Time limits of requests to other nodes.
const (
	// DialTimeout is how long a dial may make no progress. Then the peer counts as unreachable.
	DialTimeout = 2 * time.Second
	// Timeout is how long a start waits for an address at which no answer is required.
	Timeout = time.Second
)

// Accepts reports whether any process accepts connections at addr.
func Accepts(ctx context.Context, network wire.Network, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	conn, err := network.Dial(ctx, addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// Prober asks the process at an address who it is.
type Prober struct {
	Network wire.Network
	Key     *auth.Key
}

// NodeAt returns the node that listens at addr, by its certificate, or 0. stalled means that the connection was
// accepted and the handshake timed out.
func (p Prober) NodeAt(ctx context.Context, addr string) (node eggs.NodeID, stalled bool) {
	conf, err := p.Key.ClientTLS(auth.Identity{}, wire.ALPNRPC)
	if err != nil {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	raw, err := p.Network.Dial(ctx, addr)
	if err != nil {
		return 0, false
	}
	defer raw.Close()
	conn := tls.Client(raw, conf)
	if err := conn.HandshakeContext(ctx); err != nil {
		return 0, ctx.Err() != nil
	}
	who, _ := auth.PeerOf(conn.ConnectionState()) // the handshake has verified it
	return who.Node, false
}

// StatusAt asks whichever node is at addr for its status, whatever its cluster. It asks as a client, so that the
// question is no sign of life of this node. If only the hello is answered, it returns its ids with the error.
func (p Prober) StatusAt(ctx context.Context, addr string) (*wire.NodeStatus, error) {
	ctx, cancel := progress.WithTimeout(ctx, 2*DialTimeout)
	defer cancel()
	conf, err := p.Key.ClientTLS(auth.Identity{}, wire.ALPNRPC)
	if err != nil {
		return nil, err
	}
	conn, err := wire.Dial(ctx, wire.DialConfig{
		Addr: addr, Hello: wire.NewHello(0, 0, eggs.BuildVersion),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return wire.DialTLS(ctx, p.Network, addr, conf)
		},
	})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	st := &wire.NodeStatus{}
	if err := conn.Call(ctx, wire.MethodNodeStatus, &wire.GetNodeStatus{}, st); err != nil {
		return &wire.NodeStatus{Id: conn.Peer().Node, Cluster: conn.Peer().Cluster}, err
	}
	return st, nil
}
