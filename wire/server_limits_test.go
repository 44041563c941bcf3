package wire

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// blocking gives a rig a call (Shard) and two streams that last until their caller gives up.
func blocking(r *rig) {
	r.s.Handle(MethodShard, func(ctx context.Context, _ []byte, _ *Hello) (Message, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	for _, m := range []Method{MethodWatchRoutes, MethodHoldViews} {
		r.s.HandleStream(m, func(ctx context.Context, _ []byte, _ *Hello, _ func(Message) error) error {
			<-ctx.Done()
			return ctx.Err()
		})
	}
}

func (r *rig) dialAsNode() *Conn {
	d := r.config()
	d.Hello = NewHello(testCluster, 0xB2, "test node")
	c, err := Dial(context.Background(), d)
	require.NoError(r.t, err)
	r.t.Cleanup(c.Close)
	return c
}

// TestFullServerEvictsIdle: a new client takes the place of an idle connection, then of one that only subscribes, and
// never of a node's or of one with work in progress. Nodes get in regardless.
func TestFullServerEvictsIdle(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRigOn(t, inMemory(), ServerConfig{MaxConns: 5, Background: []Method{MethodWatchRoutes}})
		blocking(r)
		ctx := t.Context()
		node, calling, pinning, subscriber, idle := r.dialAsNode(), r.dial(), r.dial(), r.dial(), r.dial()
		go calling.Call(ctx, MethodShard, &ShardRequest{}, &ShardReply{})
		go pinning.Stream(ctx, MethodHoldViews, &Ping{}, nil)
		go subscriber.Stream(ctx, MethodWatchRoutes, &WatchRoutes{}, nil)
		_, err := Dial(ctx, r.config())
		wantKind(t, "while all connections are new", err, eggs.Busy)
		time.Sleep(evictSubscriberAfter)
		for _, c := range []*Conn{idle, subscriber} {
			require.NoError(t, c.Err())
			go r.dial().Call(ctx, MethodShard, &ShardRequest{}, &ShardReply{})
			if <-c.Done(); !c.Evicted() {
				t.Fatal(c.Err())
			}
		}
		time.Sleep(evictSubscriberAfter)
		_, err = Dial(ctx, r.config())
		wantKind(t, "while all connections work", err, eggs.Busy)
		r.dialAsNode()
		for _, c := range []*Conn{node, calling, pinning} {
			require.NoError(t, c.Err())
		}
	})
}

// stalledConn delays its writes while its gate is shut.
type stalledConn struct {
	net.Conn
	gate *atomic.Pointer[chan struct{}]
}

func (c stalledConn) Write(b []byte) (int, error) {
	if gate := c.gate.Load(); gate != nil {
		<-*gate
	}
	return c.Conn.Write(b)
}

// TestCallThatCrossesEviction: its caller is told that it was not executed, so it must not be.
func TestCallThatCrossesEviction(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := NewServer(ServerConfig{MaxConns: 1, Hello: func() *Hello { return NewHello(testCluster, testNode, "") }})
		defer s.Close()
		s.Handle(MethodPing, func(context.Context, []byte, *Hello) (Message, error) {
			t.Error("the call is executed")
			return &Pong{}, nil
		})
		var gate atomic.Pointer[chan struct{}]
		here, there := net.Pipe()
		go s.ServeConn(stalledConn{there, &gate})
		c, err := Dial(t.Context(), DialConfig{
			Hello: NewHello(testCluster, 0, ""),
			Dial:  func(context.Context, string) (net.Conn, error) { return here, nil },
		})
		require.NoError(t, err)
		time.Sleep(evictAfter)
		open := make(chan struct{})
		gate.Store(&open)
		if !s.makeRoom() {
			t.Fatal("the idle connection stays")
		}
		done := inBackground(c, t.Context())
		close(open)
		wantKind(t, "the call", <-done, eggs.Unavailable)
	})
}

// TestClientsShareLimits: beyond the server's limits a client keeps one small request, and its background requests.
// Nodes are not limited, and what has ended or was refused does not count.
func TestClientsShareLimits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRigOn(t, inMemory(), ServerConfig{
			MaxClientCalls: 3, MaxClientBytes: 1 << 20, Background: []Method{MethodPing},
		})
		blocking(r)
		ctx, cancel := context.WithCancel(t.Context())
		call := func(what string, c *Conn, size int, admitted bool) {
			t.Helper()
			done := make(chan error, 1)
			req := &ShardRequest{Verbs: []*Verb{{Verb: &Verb_AddInline{AddInline: &AddInline{Data: make([]byte, size)}}}}}
			go func() { done <- c.Call(ctx, MethodShard, req, &ShardReply{}) }()
			select {
			case err := <-done:
				if wantKind(t, what, err, eggs.Busy); admitted {
					t.Errorf("%s: refused", what)
				}
			case <-time.After(time.Second):
				if !admitted {
					t.Errorf("%s: admitted", what)
				}
			}
		}
		a, b, node := r.dial(), r.dial(), r.dialAsNode()
		call("a large request", a, 600<<10, true)
		call("too many bytes", b, 600<<10, false)
		call("a second call", a, 0, true)
		call("a third call", a, 0, true)
		call("too many calls", a, 0, false)
		call("another client's only call", b, 0, true)
		call("its second", b, 0, false)
		call("a node's", node, 600<<10, true)
		require.NoError(t, a.Call(ctx, MethodPing, &Ping{}, &Pong{}))
		cancel()
		time.Sleep(time.Second)
		if calls, bytes := r.s.clientCalls.Load(), r.s.clientBytes.Load(); calls != 0 || bytes != 0 {
			t.Errorf("%d calls with %d bytes still count", calls, bytes)
		}
	})
}

// TestIdleConnectionFreesBuffers: one large answer, such as a whole cluster map, must not cost memory for good.
func TestIdleConnectionFreesBuffers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRigOn(t, inMemory(), ServerConfig{})
		r.s.Handle(MethodNodeStatus, func(context.Context, []byte, *Hello) (Message, error) {
			return &NodeStatus{Host: string(make([]byte, keepBuffer/2))}, nil
		})
		require.NoError(t, r.dial().Call(t.Context(), MethodNodeStatus, &GetNodeStatus{}, &NodeStatus{}))
		time.Sleep(2 * r.s.cfg.Ping)
		synctest.Wait()
		sc := r.s.connections()[0]
		sc.mu.Lock()
		defer sc.mu.Unlock()
		if n := cap(sc.out) + cap(sc.spare); n > 2*idleBuffer {
			t.Errorf("%d bytes of buffers", n)
		}
	})
}

// TestBurstOfConnectionsWaits: when more clients connect at once than may be in their handshake, they wait. The
// listener used to close the oldest ones, and clients take that for a failure of the node.
func TestBurstOfConnectionsWaits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := memnet.New(1).Host("127.0.0.1")
		r := newRigOn(t, network, ServerConfig{})
		r.l.mu.Lock()
		r.l.maxUnidentified = 2
		r.l.mu.Unlock()
		tc, err := r.key.ClientTLS(auth.Identity{}, ALPNRPC)
		require.NoError(t, err)
		d := r.config()
		d.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return DialTLS(ctx, network, addr, tc) }
		var wg sync.WaitGroup
		for range 12 {
			wg.Go(func() {
				c, err := Dial(t.Context(), d)
				if err != nil {
					t.Error(err)
					return
				}
				c.Close()
			})
		}
		wg.Wait()
	})
}
