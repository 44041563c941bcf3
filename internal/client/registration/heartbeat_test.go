package registration

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRecallsFollowLeader: a client that did not listen at a new leader missed its recalls, and others waited longer
// than a failover may take.
func TestRecallsFollowLeader(t *testing.T) {
	for name, steps := range map[string]func(c *twoNodes, register func()){
		"at the reply to its registration": func(c *twoNodes, register func()) {
			c.onRegister = func() { c.elect(successor) }
			register()
		},
		"while its registration waits": func(c *twoNodes, register func()) {
			c.onRegister = func() { c.elect(successor); time.Sleep(2 * tickEvery) }
			c.t.Cleanup(func() { time.Sleep(2 * tickEvery) })
			go register()
			time.Sleep(tickEvery)
		},
		"while a heartbeat hangs": func(c *twoNodes, register func()) {
			register()
			time.Sleep(wire.HeartbeatInterval + tickEvery)
			c.elect(successor)
			time.Sleep(tickEvery)
		},
	} {
		test := func(t *testing.T) {
			c := &twoNodes{t: t, onRegister: func() {}}
			table := c.connect()
			steps(c, func() {
				_, err := table.Claim(context.Background(), Target{Dir: eggs.Root, Name: "file"})
				require.NoError(t, err)
			})
			if synctest.Wait(); !c.dialedSuccessor.Load() {
				t.Error("the client does not connect to the new leader")
			}
		}
		t.Run(name, func(t *testing.T) { bubble.Run(t, test) })
	}
}

const firstLeader, successor = 1, 2

// twoNodes is a cluster whose first leader accepts registrations without a connection, and answers no heartbeat.
type twoNodes struct {
	Namespace
	t               *testing.T
	routes          atomic.Pointer[wire.Routes]
	onRegister      func()
	dialedSuccessor atomic.Bool
}

func (c *twoNodes) Routes() *wire.Routes     { return c.routes.Load() }
func (c *twoNodes) Changed() <-chan struct{} { return nil }
func (c *twoNodes) Holder() uint64           { return 0 }

func (c *twoNodes) elect(node uint64) {
	leaders := make([]uint64, eggs.Groups)
	leaders[eggs.Root.Shard()] = node
	c.routes.Store(&wire.Routes{Leaders: leaders, Nodes: []*wire.RouteNode{
		{Id: firstLeader, Address: "first", Alive: true}, {Id: successor, Address: "successor", Alive: true},
	}})
}

func (c *twoNodes) connect() *Table {
	c.elect(firstLeader)
	logger, began := slog.New(slog.DiscardHandler), time.Now()
	client := rpc.New(rpc.Config{
		Router: c, Dial: c.dial, Self: firstLeader, Local: c.serve, Random: rand.Uint64, Timeout: time.Minute,
		Logger: logger, NewSessionState: func() any { return nil },
	})
	c.t.Cleanup(func() { client.Close(); client.Wait() })
	return New(Config{
		RPC: client, Namespace: c, ID: 1, Logger: logger, Limit: context.WithCancel,
		Clock: func() time.Duration { return time.Since(began) },
	})
}

func (c *twoNodes) dial(_ context.Context, addr, _ string) (net.Conn, error) {
	if addr == "successor" {
		c.dialedSuccessor.Store(true)
	}
	return nil, eggs.Unavailable
}

func (c *twoNodes) serve(ctx context.Context, m wire.Method, req wire.Message) (wire.Message, error) {
	if m == wire.MethodHeartbeat {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	result := &wire.Result{}
	if req.(*wire.ShardRequest).Verbs[0].GetOpenSession() != nil {
		result.Result = &wire.Result_SessionOpened{SessionOpened: &wire.SessionOpened{Session: 1}}
	} else {
		c.onRegister()
	}
	return &wire.ShardReply{Results: []*wire.Result{result}}, nil
}
