package rpc

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/wire"
)

// DialTimeout is how long the handshakes of a dial may make no progress. They take milliseconds on a good link.
const DialTimeout = 2 * time.Second

const (
	attemptTimeout = 5 * time.Second        // a request without progress for so long is retried
	pingEvery      = 600 * time.Millisecond // a hung node is detected after 2.5 of these
	redialAfter    = 100 * time.Millisecond // a failed dial is cached for this long
	downTime       = 100 * time.Millisecond // how long callers wait for a dial to a node that the map shows as down
)

// DialFunc connects to addr with TLS and the given ALPN, or with plain TCP if alpn is empty.
type DialFunc = func(ctx context.Context, addr, alpn string) (net.Conn, error)

// Config configures a Client. It has no defaults: only the fields that say so may be zero.
type Config struct {
	Router     Router
	Invalidate func()         // called when the Router's map appears to be stale
	Cluster    eggs.ClusterID // 0: the cluster that the Router names
	Dial       DialFunc
	Timeout    time.Duration // how long a call and its retries may make no progress; or NoTimeout
	Random     func() uint64 // for the client's id and for jitter
	Logger     *slog.Logger

	// Self is the node that the client runs in, or 0. Local, if not nil, serves the requests to it.
	Self  eggs.NodeID
	Local func(ctx context.Context, m wire.Method, req wire.Message) (wire.Message, error)

	// Software and Process identify the program to the nodes. They may be zero.
	Software string
	Process  *wire.Process

	// OnNodeChange is called when a new map shows that a node has gone down or come back. It must not block.
	OnNodeChange func(m *Map, n *wire.RouteNode)
	// OnAttempt, if not nil, is called before a request is sent to a group. Its result, if not nil, is called
	// afterwards with the reply, or with nil.
	OnAttempt func(ctx context.Context, req wire.Message) (end func(reply wire.Message))
	// NewSessionState returns the State of a new session.
	NewSessionState func() any
}

// Client sends requests to one cluster. It is safe for concurrent use.
type Client struct {
	cfg Config
	id  uint64 // random; identifies this client in the groups' sessions

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	goMu   sync.RWMutex // held while wg may grow; guards closed
	closed bool

	clusterMap atomic.Pointer[Map]
	hints      [eggs.Groups]atomic.Pointer[hint]
	peers      peers
	sessions   [eggs.Groups]groupSession
	retries    atomic.Uint64
	waits      waits
}

// New returns a Client. It connects to nodes on demand.
func New(cfg Config) *Client {
	c := &Client{cfg: cfg, id: cfg.Random()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.peers.byID = make(map[eggs.NodeID]*peer)
	for g := range c.sessions {
		c.sessions[g].opening = make(chan struct{}, 1)
	}
	return c
}

// Context returns a context that Close cancels.
func (c *Client) Context() context.Context { return c.ctx }

// Go runs f in a goroutine that Wait waits for. After Close it does not run f, and returns false.
func (c *Client) Go(f func()) bool {
	c.goMu.RLock()
	defer c.goMu.RUnlock()
	if c.closed {
		return false
	}
	c.wg.Go(f)
	return true
}

// Close cancels the client's context and closes its connections. It does not wait for goroutines.
func (c *Client) Close() {
	c.goMu.Lock()
	c.closed = true
	c.goMu.Unlock()
	c.cancel()
	c.peers.close()
}

// Wait waits for the client's goroutines. Call it after Close.
func (c *Client) Wait() { c.wg.Wait() }

// Retries returns the number of attempts after the first, summed over all requests.
func (c *Client) Retries() uint64 { return c.retries.Load() }

// hello returns the first message on a connection.
func (c *Client) hello(cluster eggs.ClusterID) *wire.Hello {
	h := wire.NewHello(cluster, c.cfg.Self, c.cfg.Software)
	h.Process = c.cfg.Process
	if h.Process != nil && len(h.Process.MountPoint) == 0 { // a mount acts only for others
		h.Actor = actor.Self().Wire()
	}
	return h
}
