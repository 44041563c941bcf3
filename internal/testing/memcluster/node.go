package memcluster

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/node/authz"
	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// Node is one server.
type Node struct {
	ID      eggs.NodeID
	Addr    string
	network wire.Network
	w       *World
	index   int
	streams lease.Streams
	mu      sync.Mutex
	listen  *wire.Listener
	server  *wire.Server
	dead    bool // according to the cluster map
	blocks  map[net.Conn]struct{}

	starting bool // closes connections that ask for blocks

	exceeded sync.Map // Limits by volume; set by World.Exceed

	after atomic.Pointer[func(wire.Method)] // set by World.AfterRequest
}

// start opens the node's port and serves it.
func (n *Node) start() {
	id := auth.Identity{Node: n.ID}
	cfg, err := n.w.Key.ServerTLS(id, wire.ALPNRPC, wire.ALPNBlock)
	if err != nil {
		n.w.TB.Fatal(err)
	}
	l, err := n.openPort(cfg)
	if err != nil {
		n.w.TB.Fatal(err)
	}
	n.Addr = l.Addr().String()
	s := wire.NewServer(wire.ServerConfig{
		Hello:     func() *wire.Hello { return wire.NewHello(n.w.Cluster, n.ID, "test") },
		CloseWait: 100 * time.Millisecond,
		Guard:     authz.GuardOf,
	})
	n.handlers(s)
	n.mu.Lock()
	n.listen, n.server = l, s
	n.blocks = make(map[net.Conn]struct{})
	n.mu.Unlock()
	rpc, blocks := l.ALPN(wire.ALPNRPC), l.ALPN(wire.ALPNBlock)
	n.w.wg.Go(func() { s.Serve(rpc) })
	n.w.wg.Go(func() { n.serveBlocks(blocks) })
}

// openPort listens at the node's address. On the machine's network, port 0 stands for a reserved port, which no other
// test takes while the node is stopped.
func (n *Node) openPort(cfg *tls.Config) (l *wire.Listener, err error) {
	if n.network != wire.Machine {
		return wire.Listen(n.network, n.Addr, cfg, true, nil)
	}
	if n.Addr == "127.0.0.1:0" {
		var release func()
		if n.Addr, release, err = ports.Reserve(); err != nil {
			return nil, err
		}
		n.w.TB.Cleanup(release)
	}
	// A child process that the test forked before Stop holds the old listener until its exec.
	wait.Until(n.w.TB, "port "+n.Addr+" is free", func() bool {
		l, err = wire.Listen(wire.Machine, n.Addr, cfg, true, nil)
		return eggs.KindOf(err) != eggs.InUse
	})
	return l, err
}

func (n *Node) up() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.listen != nil && !n.dead
}

// Declare has the cluster map say that the node is alive, or not, whether that is true or not.
func (n *Node) Declare(alive bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dead = !alive
}

// declaredDead reports whether the test declared the node dead.
func (n *Node) declaredDead() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dead
}

// Starting has the node behave as one whose port is open before its disks are: it closes connections that ask for
// blocks.
func (n *Node) Starting(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.starting = on
}

// Stop ends the node as SIGKILL does. Its groups have no leader until Lead.
func (n *Node) Stop() {
	n.mu.Lock()
	l, s := n.listen, n.server
	n.listen, n.server = nil, nil
	for c := range n.blocks {
		c.Close()
	}
	n.mu.Unlock()
	if l != nil {
		l.Close()
		s.Close()
	}
}

// Start starts a stopped node again, at its old address.
func (n *Node) Start() { n.start() }

// restart breaks all connections.
func (n *Node) restart() {
	defer n.w.lockRestarts()()
	n.Stop()
	if n.w.ctx.Err() == nil {
		n.start()
	}
}
