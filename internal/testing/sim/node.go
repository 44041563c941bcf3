package sim

import (
	"context"
	"sync/atomic"
	"time"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// node is one server: its clock, its replicas and its background work.
type node struct {
	w           *World
	n           int
	skew        atomic.Int64                // how much its clock is ahead, in ns
	lives       atomic.Int64                // counts starts and crashes: even while the node is up
	coordinator atomic.Pointer[cdc.Machine] // its replica of the coordinator

	endMaintenance context.CancelFunc // nil: no background work
}

func (n *node) up() bool { return n.lives.Load()%2 == 0 }

func (n *node) clock() eggs.Time { return eggs.TimeOf(time.Now()) + eggs.Time(n.skew.Load()) }

// name returns the sender's name of the node's messages, another one after each restart.
func (n *node) name() uint64 { return 1000 + uint64(n.n)<<32 + uint64(n.lives.Load())<<16 }

// newReplica makes the real state machine of a group, and the real server on top.
func (g *group) newReplica(n *node) *replica {
	r := &replica{g: g, node: n, store: &store{}}
	if g.id == eggs.CDCGroup {
		m := cdc.NewMachine()
		n.coordinator.Store(m)
		r.machine = m
		r.cdc = cdc.New(cdc.Config{
			Group: r, Machine: m, Shards: shardRouter{g.w, n.name()}, Clock: n.clock,
			Logger: g.w.logger(), Jitter: g.w.pause, Query: shardRouter{g.w, n.name()}.queryOrRefusal,
			Policies: deletableEverywhere,
		})
		return r
	}
	shard := eggs.ShardID(g.id)
	m := raftshard.NewMachine(shard, g.w.key)
	r.machine = m
	r.shard = raftshard.New(raftshard.Config{
		Shard: shard, Group: r, Machine: m, Blocks: n, Clock: n.clock, Logger: g.w.logger(),
		Version: func() uint32 { return wire.MaxVersion }, Holders: recaller{g.w}, Topology: n.topology,
		Writable: n.writable, Peers: shardRouter{g.w, n.name()}.Query,
	})
	return r
}

// deletableEverywhere is cdc.Config.Policies.
func deletableEverywhere(context.Context, eggs.InodeID) (p eggs.Policies, _ error) {
	p.Versions.Deletable = true
	return p, nil
}

// spread is the time within which the consequences of one event begin, each at an instant of its own.
const spread = 200 * time.Microsecond

// pause keeps two transactions from going on at the same instant; see cdc.Config.
func (w *World) pause(transaction uint64, d time.Duration) time.Duration {
	apart := time.Duration(1) // odd, and those of known transactions are even: they never meet
	if transaction > 0 {
		// The low part is the transaction's own. The random high part keeps the pauses of two transactions, of which
		// one starts the other, from adding up to that of a third.
		apart = 2 * time.Duration(1+transaction%1024+1024*(w.seed.of('a', transaction)%64))
	}
	if d == 0 {
		return apart
	}
	return w.seed.between(d/2, d+d/2, 'p', transaction, uint64(w.now())) + apart
}

// crash ends a node as SIGKILL does.
func (n *node) crash() {
	if !n.up() {
		return
	}
	n.lives.Add(1)
	n.stopMaintenance()
	for _, g := range n.w.all() {
		g.crash(n.n)
	}
}

// restart starts a node again.
func (n *node) restart() {
	if n.up() {
		return
	}
	n.lives.Add(1)
	for _, g := range n.w.all() {
		g.restart(n.n)
	}
	n.startMaintenance()
}

// facts returns the durable facts as this node has them.
func (n *node) facts() *wire.Facts {
	if m := n.coordinator.Load(); m != nil {
		return m.Facts()
	}
	return &wire.Facts{}
}

// leads reports whether the node believes that it leads a shard.
func (n *node) leads(s eggs.ShardID) bool { return n.leading(s) != nil }

// leading returns a shard that the node believes it leads, or nil.
func (n *node) leading(s eggs.ShardID) *raftshard.Shard {
	g := n.w.exists(s.Group())
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.replicas[n.n]; r.leadership != nil {
		return r.shard
	}
	return nil
}

// unreported reports whether a shard that this node leads has directories whose usage is still to be reported.
func (n *node) unreported(s eggs.ShardID) bool {
	shard := n.leading(s)
	return shard != nil && shard.Unreported() > 0
}
