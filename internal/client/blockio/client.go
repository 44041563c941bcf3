package blockio

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// Config configures a Client. All fields are required.
type Config struct {
	RPC     *rpc.Client // for the cluster map; closing it ends retries
	Dial    rpc.DialFunc
	TLS     string        // on, off, or auto: off for loopback addresses
	Timeout time.Duration // how long a request is retried while its disk is busy
	Random  func() uint64 // for jitter
	Logger  *slog.Logger

	// ExtraMemory is the bytes that streams have beyond the default. Their longer windows need more connections.
	ExtraMemory int64

	// Facts fetches the coordinator's facts, which tell an outage of disks from their loss.
	Facts func(context.Context) (*wire.Facts, error)
}

// Client talks to the block services of one cluster. It is safe for concurrent use.
type Client struct {
	cfg     Config
	rpc     *rpc.Client
	conns   connPool
	flow    flow.Controller
	puts    putQueues
	avoid   avoidList
	budget  budget
	latency latencies
	timer   hedgeTimer
	count   counters
	facts   factsCache
}

// New returns a Client. It connects to block services on demand.
func New(cfg Config) *Client {
	return &Client{cfg: cfg, rpc: cfg.RPC, conns: connPool{extraIdle: int(cfg.ExtraMemory / bytesPerIdleConn)}}
}

// Close closes all connections. Requests in progress fail.
func (c *Client) Close() { c.conns.close() }

// CloseIdle closes the connections that have not been used recently.
func (c *Client) CloseIdle(now time.Time) { c.conns.expire(now.Add(-idleTimeout)) }

// NodeChanged closes the connections to a node that has gone down, or stops avoiding the disks of one that is back.
func (c *Client) NodeChanged(m *rpc.Map, n *wire.RouteNode) {
	if n.Alive {
		c.avoid.nodeUp(m, eggs.NodeID(n.Id))
	} else {
		c.conns.drop(n.Address)
		c.flow.AbortDials(n.Address)
	}
}

type counters struct {
	reconstructed, hedged, badBlocks atomic.Uint64
	blocksPut, bytesPut, bytesGot    atomic.Uint64
}

// Stats are totals since New.
type Stats struct {
	Reconstructed uint64 // reads that needed parity
	Hedged        uint64 // reads that were hedged
	BadBlocks     uint64 // blocks found missing or corrupt
	BlocksPut     uint64
	BytesPut      uint64 // including parity and padding
	BytesGot      uint64
}

// Stats returns the client's totals.
func (c *Client) Stats() Stats {
	n := &c.count
	return Stats{
		Reconstructed: n.reconstructed.Load(), Hedged: n.hedged.Load(), BadBlocks: n.badBlocks.Load(),
		BlocksPut: n.blocksPut.Load(), BytesPut: n.bytesPut.Load(), BytesGot: n.bytesGot.Load(),
	}
}

// Congested reports whether a link has recently limited the transfers.
func (c *Client) Congested() bool { return c.flow.Congested() }
