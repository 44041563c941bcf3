package rpc

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/delta"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// mapNodes are nodes that serve only the cluster map, pings and empty changes.
type mapNodes struct {
	network *memnet.Network
	largest atomic.Int64 // bytes of a frame

	onChange func(node uint64) // called before a change is acknowledged
}

func nodeAddr(id uint64) string { return fmt.Sprintf("10.0.0.%d:1", id) }

// startMapNodes starts six nodes, of which the second leads all groups.
func startMapNodes(t *testing.T, maxConns int) *mapNodes { return startMapNodesAt(t, maxConns, 0) }

func startMapNodesAt(t *testing.T, maxConns int, protocol uint32) *mapNodes {
	w := &mapNodes{network: memnet.New(1)}
	for id := uint64(1); id <= spreadAbove+1; id++ {
		r := &wire.Routes{Cluster: 1, Leaders: []uint64{2}, Terms: []uint64{1}, Protocol: protocol}
		for n := uint64(1); n <= spreadAbove+1; n++ {
			r.Nodes = append(r.Nodes, &wire.RouteNode{Id: n, Address: nodeAddr(n), Alive: true})
		}
		for d := range uint64(500) {
			r.Disks = append(r.Disks, &wire.RouteDisk{Id: d + 1, Node: 1})
		}
		p := delta.NewPublisher(r)
		s := wire.NewServer(wire.ServerConfig{
			Hello: func() *wire.Hello { return wire.NewHello(1, eggs.NodeID(id), "") }, MaxConns: maxConns,
		})
		s.Handle(wire.MethodPing, func(context.Context, []byte, *wire.Hello) (wire.Message, error) {
			return &wire.Pong{}, nil
		})
		s.Handle(wire.MethodShard, func(context.Context, []byte, *wire.Hello) (wire.Message, error) {
			w.onChange(id)
			return &wire.ShardReply{}, nil
		})
		s.HandleStream(wire.MethodWatchRoutes,
			func(ctx context.Context, body []byte, _ *wire.Hello, send func(wire.Message) error) error {
				q := &wire.WatchRoutes{}
				if err := q.UnmarshalVT(body); err != nil {
					return err
				}
				frame := p.Subscribe(q).Next(time.Now())
				w.largest.Store(max(w.largest.Load(), int64(frame.SizeVT())))
				err := send(frame)
				<-ctx.Done()
				return err
			})
		l, err := w.network.Host(fmt.Sprint("10.0.0.", id)).Listen(nodeAddr(id))
		require.NoError(t, err)
		go s.Serve(l)
		t.Cleanup(func() { l.Close(); s.Close() })
	}
	return w
}

// connect returns a client whose seed is the first node.
func (w *mapNodes) connect(t *testing.T, ip string) (*Client, *Watcher) {
	c, watcher := w.newClient(t, ip)
	require.NoError(t, c.Watch(t.Context(), watcher))
	return c, watcher
}

func (w *mapNodes) newClient(t *testing.T, ip string, moreSeeds ...string) (*Client, *Watcher) {
	watcher := NewWatcher(append(moreSeeds, nodeAddr(1)))
	c := New(Config{
		Router: watcher, Random: rand.Uint64, Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
		Dial: func(ctx context.Context, addr, _ string) (net.Conn, error) { return w.network.Host(ip).Dial(ctx, addr) },
	})
	t.Cleanup(func() { c.Close(); c.Wait() })
	return c, watcher
}

// TestClusterMustHaveSwitched: nodes of the last release accept the hello while their cluster still holds an older
// protocol, whose entries lack what this client relies on. It refuses their map at once, even if a seed is down.
func TestClusterMustHaveSwitched(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, watcher := startMapNodesAt(t, 0, wire.MinVersion-1).newClient(t, "10.0.1.1", "10.0.0.99:1")
		start := time.Now()
		if err := c.Watch(t.Context(), watcher); eggs.KindOf(err) != eggs.Version || time.Since(start) > time.Second {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}

// TestSubscriptionsLeaveTheSeed: a client moves to a node that leads groups, without getting the whole map again. One
// that cannot reach that node stays.
func TestSubscriptionsLeaveTheSeed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := startMapNodes(t, 0)
		w.network.Set("10.0.1.2", "10.0.0.2", memnet.Path{Cut: true})
		_, moves := w.connect(t, "10.0.1.1")
		_, stays := w.connect(t, "10.0.1.2")
		w.largest.Store(0)
		time.Sleep(3 * spreadAfter)
		for watcher, want := range map[*Watcher]string{moves: nodeAddr(2), stays: nodeAddr(1)} {
			watcher.mu.Lock()
			if watcher.current != want || watcher.cancel == nil || len(watcher.Routes().Disks) != 500 {
				t.Errorf("subscribed at %s, want %s", watcher.current, want)
			}
			watcher.mu.Unlock()
		}
		if n := w.largest.Load(); n == 0 || n > 100 {
			t.Errorf("the new subscription began with %d bytes", n)
		}
	})
}

// TestEvictionIsNoError: a call without retries succeeds although the node closes its idle connection while the request
// is on its way.
func TestEvictionIsNoError(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := startMapNodes(t, 2)
		c, _ := w.connect(t, "10.0.1.1")
		ping := func() error {
			_, err := c.CallNode(t.Context(), 3, wire.MethodPing, &wire.Ping{}, func() wire.Message { return &wire.Pong{} })
			return err
		}
		require.NoError(t, ping())
		first, err := c.Conn(t.Context(), 3)
		require.NoError(t, err)
		other := func() {
			conn, err := wire.Dial(t.Context(), wire.DialConfig{
				Addr: nodeAddr(3), Dial: w.network.Host("10.0.1.2").Dial, Hello: wire.NewHello(1, 0, ""),
			})
			require.NoError(t, err)
			t.Cleanup(conn.Close)
		}
		other()
		time.Sleep(time.Second)
		w.network.Set("10.0.1.1", "10.0.0.3", memnet.Path{Delay: 100 * time.Millisecond})
		var wg sync.WaitGroup
		wg.Go(func() { err = ping() })
		other()
		if wg.Wait(); err != nil || !first.Evicted() {
			t.Errorf("%v; the first connection: %v", err, first.Err())
		}
	})
}
