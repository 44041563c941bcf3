package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// inBubble runs a test on a fake clock, so that a node is considered silent only when the test has made it so.
// Raft never answers a future that it was given at the moment of its shutdown.
func inBubble(t *testing.T, f func(*testing.T)) {
	t.Helper()
	bubble.Run(t, f, "raft.(*deferError).Error")
}

// kvMachine keeps keys and values: an entry is "key=value". It answers the entry's index.
type kvMachine struct{ held *gate }

// gate stops a kvMachine. It is no mutex, since the fake clock stands still while a goroutine waits for one.
type gate struct {
	opened atomic.Pointer[chan struct{}]

	// See meet.
	hangs atomic.Pointer[chan struct{}]
	buggy atomic.Bool
}

func (g *gate) shut() (open func()) {
	opened := make(chan struct{})
	g.opened.Store(&opened)
	return func() { close(opened) }
}

func (m kvMachine) Apply(tx statestore.Tx, e statestore.Entry) any {
	if opened := m.held.opened.Load(); opened != nil {
		<-*opened
	}
	k, v, _ := strings.Cut(string(e.Data), "=")
	tx.Set([]byte(k), []byte(v))
	m.held.meet(k)
	return e.Index
}

func (kvMachine) Restored(statestore.Reader) {}

// network joins the hosts of a test. Its links can be cut so that nothing arrives and nothing is refused, as in a
// partition.
type network struct {
	memory *memnet.Network // nil: loopback TCP, for benchmarks, which cannot be cut

	mu    sync.Mutex
	addrs map[eggs.NodeID]string // of the nodes that run
}

func newNetwork(memory *memnet.Network) *network {
	return &network{memory: memory, addrs: map[eggs.NodeID]string{}}
}

func ipOf(id eggs.NodeID) string { return fmt.Sprintf("127.0.0.%d", uint64(id)) }

// of returns the network as a node sees it.
func (n *network) of(id eggs.NodeID) wire.Network {
	if n.memory == nil {
		return wire.Machine
	}
	return n.memory.Host(ipOf(id))
}

func (n *network) cut(a, b eggs.NodeID, is bool) {
	n.memory.Set(ipOf(a), ipOf(b), memnet.Path{Cut: is})
	n.memory.Set(ipOf(b), ipOf(a), memnet.Path{Cut: is})
}

// isolate cuts a node from all others that run.
func (n *network) isolate(a eggs.NodeID, is bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for b := range n.addrs {
		if b != a {
			n.cut(a, b, is)
		}
	}
}

func (n *network) dial(ctx context.Context, from, to eggs.NodeID) (net.Conn, error) {
	n.mu.Lock()
	addr := n.addrs[to]
	n.mu.Unlock()
	if addr == "" {
		return nil, fmt.Errorf("dial %s: %w", to, syscall.ECONNREFUSED)
	}
	return n.of(from).Dial(ctx, addr)
}

// testNode is one host of a testCluster.
type testNode struct {
	c    *testCluster
	id   eggs.NodeID
	dir  string
	host *Host
	ln   net.Listener
	held gate

	device testDevice
}

type testCluster struct {
	t      *testing.T
	tb     testing.TB // what failures go to; t in tests
	net    *network
	nodes  []*testNode
	groups []eggs.GroupID
	tune   func(*Config)
}

const testClusterID = eggs.ClusterID(0xc1)

// newTestCluster makes n nodes that hold the first of groups, all as voters. The test runs inBubble.
func newTestCluster(t *testing.T, n, groups int, tune func(*Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, tb: t, net: newNetwork(memnet.New(1)), tune: tune}
	for g := range groups {
		c.groups = append(c.groups, eggs.GroupID(g))
	}
	for range n {
		c.addNode()
	}
	t.Cleanup(func() {
		var all sync.WaitGroup
		for _, x := range c.nodes {
			if x.host != nil {
				all.Go(x.stop)
			}
		}
		all.Wait()
	})
	return c
}

// startTestCluster is newTestCluster with all nodes started and every group writable.
func startTestCluster(t *testing.T, n, groups int, tune func(*Config)) *testCluster {
	t.Helper()
	c := newTestCluster(t, n, groups, tune)
	c.startAll()
	c.begin()
	c.writable()
	return c
}

func (c *testCluster) addNode() *testNode {
	x := &testNode{c: c, id: eggs.NodeID(len(c.nodes) + 1), dir: c.t.TempDir()}
	c.nodes = append(c.nodes, x)
	return x
}

func (c *testCluster) ids() []eggs.NodeID {
	var ids []eggs.NodeID
	for _, x := range c.nodes {
		ids = append(ids, x.id)
	}
	return ids
}

// start opens the host with empty or known groups.
func (x *testNode) start(groups []eggs.GroupID) {
	t := x.c.tb
	t.Helper()
	ln, err := x.c.net.of(x.id).Listen(ipOf(x.id) + ":0")
	require.NoError(t, err)
	cfg := Config{
		Dir: x.dir, Node: x.id, Cluster: testClusterID,
		Dial: func(ctx context.Context, to eggs.NodeID) (net.Conn, error) {
			return x.c.net.dial(ctx, x.id, to)
		},
		Fatal: func(err error) { t.Errorf("node %s: fatal: %v", x.id, err) },
		// A sync takes no fake time, so no two writes would share one. The tests with processes sync.
		noSync: x.c.net.memory != nil, freeSpace: noRoomForArchive,
	}
	if os.Getenv("EGGS_TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr,
			&slog.HandlerOptions{Level: slog.LevelDebug})).With("me", x.id)
	}
	if x.c.tune != nil {
		x.c.tune(&cfg)
	}
	x.host, err = Open(cfg)
	require.NoError(t, err)
	x.host.BeforeSync(x.device.delay)
	ms := map[eggs.GroupID]statestore.Machine{}
	for _, g := range groups {
		ms[g] = kvMachine{&x.held}
	}
	require.NoError(t, x.host.AddAll(ms))
	x.ln = ln
	x.c.net.mu.Lock()
	x.c.net.addrs[x.id] = ln.Addr().String()
	x.c.net.mu.Unlock()
	go serveAll(ln, x.host)
	x.host.SetPeers(x.c.ids())
}

// serveAll hands a listener's connections to a host until the listener is closed.
func serveAll(ln net.Listener, h *Host) {
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		go h.Serve(conn, 0)
	}
}

// stop closes the host: connections break, and dials are refused from then on.
func (x *testNode) stop() {
	x.c.net.mu.Lock()
	delete(x.c.net.addrs, x.id)
	x.c.net.mu.Unlock()
	_ = x.ln.Close()
	if err := x.host.Close(); err != nil {
		x.c.tb.Errorf("close node %s: %v", x.id, err)
	}
	x.host = nil
}

// startAll starts all nodes at one time and begins the groups.
func (c *testCluster) startAll() {
	c.tb.Helper()
	var all sync.WaitGroup
	for _, x := range c.nodes {
		all.Go(func() { x.start(c.groups) })
	}
	all.Wait()
}

// begin bootstraps the groups on every node: the same configuration everywhere,
// which hashicorp/raft allows.
func (c *testCluster) begin() {
	c.tb.Helper()
	var all sync.WaitGroup
	for _, x := range c.nodes {
		all.Go(func() {
			if err := x.host.BootstrapAll(c.ids()); err != nil && !errors.Is(err, eggs.Exist) {
				c.tb.Errorf("bootstrap: %v", err)
			}
		})
	}
	all.Wait()
}

func (c *testCluster) up() []*testNode {
	var up []*testNode
	for _, x := range c.nodes {
		if x.host != nil {
			up = append(up, x)
		}
	}
	return up
}

// put writes through whichever node leads, trying for at most limit.
func (c *testCluster) put(g eggs.GroupID, entry string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var err error
	for ctx.Err() == nil {
		for _, x := range c.up() {
			grp := x.host.Group(g)
			if grp == nil {
				continue
			}
			if _, perr := grp.Propose(ctx, []byte(entry)); perr == nil {
				return nil
			} else if !errors.Is(perr, eggs.NotLeader) {
				err = perr
			}
		}
		time.Sleep(2 * time.Millisecond)
	}
	return fmt.Errorf("group %s: %w, last %v", g, ctx.Err(), err)
}

// writable waits until every group took a write, and returns how long that took.
func (c *testCluster) writable() time.Duration {
	c.tb.Helper()
	start := time.Now()
	var all sync.WaitGroup
	for _, g := range c.groups {
		all.Go(func() {
			if err := c.put(g, "w=1", wait.Limit); err != nil {
				c.tb.Errorf("not writable: %v", err)
			}
		})
	}
	all.Wait()
	return time.Since(start)
}

// spread counts leaderships by node.
func (c *testCluster) spread() map[eggs.NodeID]int {
	n := map[eggs.NodeID]int{}
	for _, x := range c.up() {
		for _, g := range x.host.Groups() {
			if g.Leads() {
				n[x.id]++
			}
		}
	}
	return n
}

// leading returns the condition that the nodes 1, 2 and 3 lead this many groups.
func (c *testCluster) leading(first, second, third int) func() bool {
	return func() bool {
		s := c.spread()
		return s[1] == first && s[2] == second && s[3] == third
	}
}

// leader returns the one node that leads a group.
func (c *testCluster) leader(g eggs.GroupID) *testNode {
	c.tb.Helper()
	var found *testNode
	wait.Until(c.tb, fmt.Sprintf("a leader of group %s", g), func() bool {
		for _, x := range c.up() {
			if grp := x.host.Group(g); grp != nil && grp.Leads() {
				found = x
				return true
			}
		}
		return false
	})
	return found
}

// get reads linearizably through a node.
func (x *testNode) get(g eggs.GroupID, key string, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	v, err := x.host.Group(g).Read(ctx)
	if err != nil {
		return "", err
	}
	defer v.Close()
	b, _ := v.Get([]byte(key))
	return string(b), nil
}

// TestViewAt: replicas are compared right after the same entry, while others come in batches that are cut differently on
// each node. A caller that stops waiting leaves no state behind that the store would keep forever.
func TestViewAt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		gone, leave := context.WithCancel(ctx)
		leave()
		if _, err := c.nodes[0].host.Group(0).ViewAt(gone, 1<<40); !errors.Is(err, eggs.Canceled) {
			t.Errorf("nobody waits: %v", err)
		}
		if n := c.nodes[0].host.Group(0).waiting.Load(); n != 0 {
			t.Errorf("%d wait still", n)
		}
		for round := range 10 {
			index := c.nodes[0].host.Group(0).AppliedIndex() + 100
			hashes := make([]uint32, len(c.nodes))
			var all sync.WaitGroup
			for i, x := range c.nodes {
				all.Go(func() {
					g := x.host.Group(0)
					v, err := g.ViewAt(ctx, index)
					if err != nil {
						t.Error(err)
						return
					}
					defer v.Close()
					var at uint64
					if at, hashes[i] = g.HashOf(v); at != index && at != index+1 { // one that changes no state may be at index
						t.Errorf("node %s has the state after entry %d, not %d", x.id, at, index)
					}
				})
			}
			for w := range 200 {
				all.Go(func() {
					if err := c.put(0, fmt.Sprintf("k%d=%d", w, round), time.Minute); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			if hashes[0] != hashes[1] || hashes[0] != hashes[2] {
				t.Errorf("the replicas differ after entry %d: %08x", index, hashes)
			}
		}
	})
}

// SetPeers is SetMesh for a cluster in which all these nodes are connected to each other.
func (h *Host) SetPeers(ids []eggs.NodeID) { h.SetMesh(Mesh{Peers: ids, Witnesses: ids}) }

// noRoomForArchive is the free space of a test's node, so that one which is behind catches up by a snapshot.
func noRoomForArchive() int64 { return minReserve }
