package rpc

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// peers holds one connection to each node, established on first use.
type peers struct {
	mu     sync.Mutex
	byID   map[eggs.NodeID]*peer
	closed bool
}

// peer is the connection to one node. At most one dial is in progress, and all callers wait for it.
type peer struct {
	mu      sync.Mutex
	conn    *wire.Conn
	dialing chan struct{} // closed when the current dial ends
	err     error         // of the last dial
	failed  time.Time     // when it failed
}

func (ps *peers) get(id eggs.NodeID) *peer {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.byID[id]
	if p == nil {
		p = &peer{}
		ps.byID[id] = p
	}
	return p
}

// drop closes the connection to a node; calls that wait on it end with Indeterminate.
func (ps *peers) drop(id eggs.NodeID) {
	ps.mu.Lock()
	p := ps.byID[id]
	ps.mu.Unlock()
	if p != nil {
		p.put(nil)
	}
}

func (ps *peers) close() {
	ps.mu.Lock()
	ps.closed = true
	all := slices.Collect(maps.Values(ps.byID))
	ps.mu.Unlock()
	for _, p := range all {
		p.put(nil)
	}
}

func (ps *peers) isClosed() bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.closed
}

// put replaces the connection.
func (p *peer) put(conn *wire.Conn) {
	p.mu.Lock()
	old := p.conn
	p.conn = conn
	p.mu.Unlock()
	if old != nil && old != conn {
		old.Close()
	}
}

// live returns the connection if it is not broken. p.mu is held.
func (p *peer) live() *wire.Conn {
	if p.conn == nil {
		return nil
	}
	select {
	case <-p.conn.Done():
		p.conn = nil
		return nil
	default:
		return p.conn
	}
}

// Conn returns the connection to a node. Kinds: Unavailable if the node is unreachable; Permission, WrongCluster or
// Version if one side rejects the other.
func (c *Client) Conn(ctx context.Context, id eggs.NodeID) (*wire.Conn, error) {
	p := c.peers.get(id)
	for {
		p.mu.Lock()
		if conn := p.live(); conn != nil {
			p.mu.Unlock()
			return conn, nil
		}
		if p.dialing == nil {
			if p.err != nil && time.Since(p.failed) < redialAfter {
				err := p.err
				p.mu.Unlock()
				return nil, err
			}
			p.dialing = make(chan struct{})
			if !c.Go(func() { c.dialPeer(p, id) }) {
				close(p.dialing)
				p.dialing = nil
				p.mu.Unlock()
				return nil, eggs.E("client.Dial", eggs.Unavailable, "the client is closed")
			}
		}
		wait := p.dialing
		p.mu.Unlock()
		if err := c.awaitDial(ctx, wait, id); err != nil {
			return nil, err
		}
		p.mu.Lock()
		conn, err := p.live(), p.err
		p.mu.Unlock()
		if conn != nil {
			return conn, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// awaitDial waits for a dial to end. A hung node accepts connections but never completes the handshake, so the dial
// lasts DialTimeout, while its groups fail over sooner. Once the cluster map shows the node as down, the caller
// therefore waits only for downTime and then looks up the leader again. The dial continues in case the map is wrong.
func (c *Client) awaitDial(ctx context.Context, dialed <-chan struct{}, id eggs.NodeID) error {
	var expired <-chan time.Time
	for {
		changed := c.cfg.Router.Changed()
		if n := c.Map().Node(id); expired == nil && n != nil && !n.Alive {
			t := time.NewTimer(downTime)
			defer t.Stop()
			expired = t.C
		}
		select {
		case <-dialed:
			return nil
		case <-changed:
		case <-expired:
			return &eggs.Error{
				Op: "client.Dial", Name: id.String(), Kind: eggs.Unavailable,
				Err: errors.New("the node is down"),
			}
		case <-ctx.Done():
			return &eggs.Error{Op: "client.Dial", Kind: eggs.Canceled, Err: ctx.Err()}
		}
	}
}

// dialPeer establishes the connection and wakes the waiting callers. It does not use a caller's context, so one
// caller's cancellation does not affect the others.
func (c *Client) dialPeer(p *peer, id eggs.NodeID) {
	var conn *wire.Conn
	err := error(&eggs.Error{
		Op: "client.Dial", Name: id.String(), Kind: eggs.Unavailable,
		Err: errors.New("no address is known for this node"),
	})
	if n := c.Map().nodes[id]; n != nil && n.Address != "" {
		conn, err = c.dial(c.ctx, n.Address, id, pingEvery)
	}
	if c.peers.isClosed() && conn != nil {
		conn.Close()
		conn, err = nil, eggs.E("client.Dial", eggs.Unavailable, "the client is closed")
	}
	p.mu.Lock()
	p.conn, p.err = conn, err
	if err != nil {
		p.failed = time.Now()
	}
	close(p.dialing)
	p.dialing = nil
	p.mu.Unlock()
}

// dial connects to an address. If want is 0 it accepts any node. The connection is closed after 2.5 ping intervals
// without a response.
func (c *Client) dial(ctx context.Context, addr string, want eggs.NodeID, ping time.Duration) (*wire.Conn, error) {
	ctx, cancel := progress.WithTimeout(ctx, DialTimeout)
	defer cancel()
	cluster := c.Cluster()
	conn, err := wire.Dial(ctx, wire.DialConfig{
		Addr: addr,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return c.cfg.Dial(ctx, addr, wire.ALPNRPC)
		},
		Hello:       c.hello(cluster),
		WantNode:    want,
		WantCluster: cluster,
		Ping:        ping,
		Quiet:       want != 0, // the subscription to the cluster map must detect a hung node
	})
	if err != nil {
		return nil, &eggs.Error{Op: "client.Dial", Err: err}
	}
	return conn, nil
}

// permanent reports whether a dial error would occur again on a retry.
func permanent(err error) bool {
	k := eggs.KindOf(err)
	return k == eggs.Permission || k == eggs.Version || k == eggs.WrongCluster
}

// Stream sends a request to one node and calls on for each message of the response. It needs no timeout: the
// connection's pings detect a dead node.
func (c *Client) Stream(ctx context.Context, node eggs.NodeID, m wire.Method, req wire.Message,
	on func([]byte) error,
) error {
	conn, err := c.Conn(ctx, node)
	if err != nil {
		return err
	}
	return conn.Stream(ctx, m, req, on)
}
