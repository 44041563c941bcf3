package wire

import (
	"context"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

const callLimit = 5 * time.Second

func padded(size int) Message { return &Hello{Software: strings.Repeat("x", size)} }

// dialSlowLink connects at 100 kB/s, with a client's pings, to a server whose MethodShard is h.
func dialSlowLink(t *testing.T, h Handler) (*Conn, *memnet.Network) {
	r, network := newRemoteRig(t)
	r.s.Handle(MethodShard, h)
	cfg := r.config()
	cfg.Ping, cfg.Quiet = 600*time.Millisecond, true
	c, err := Dial(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	network.SetRate(clientIP, 100_000)
	return c, network
}

func callWithLimit(c *Conn, m Method, req, reply Message) error {
	ctx, cancel := progress.WithTimeout(context.Background(), callLimit)
	defer cancel()
	return c.Call(ctx, m, req, reply)
}

func neverAnswer(ctx context.Context, _ []byte, _ *Hello) (Message, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// TestCallsOverSlowLink: pings and timeouts ended calls whose bytes were moving, and the calls behind them.
func TestCallsOverSlowLink(t *testing.T) {
	for name, x := range map[string]struct{ calls, request, reply int }{
		"large requests": {3, 2 << 20, 0},
		"large replies":  {3, 0, 2 << 20},
		"many requests":  {500, 4 << 10, 0},
		"many replies":   {500, 0, 4 << 10},
	} {
		bubble.Run(t, func(t *testing.T) {
			c, _ := dialSlowLink(t, func(context.Context, []byte, *Hello) (Message, error) { return padded(x.reply), nil })
			results := make(chan error, x.calls)
			for range x.calls {
				go func() { results <- callWithLimit(c, MethodShard, padded(x.request), &Hello{}) }()
			}
			time.Sleep(time.Second)
			if err := callWithLimit(c, MethodPing, &Ping{}, &Pong{}); err != nil {
				t.Errorf("behind %s: %v", name, err)
			}
			for range x.calls {
				if err := <-results; err != nil {
					t.Fatalf("%s: %v", name, err)
				}
			}
		})
	}
}

// TestHungHandlerTimesOut: neither pongs nor the traffic of other calls keep an unanswered call alive.
func TestHungHandlerTimesOut(t *testing.T) {
	for name, x := range map[string]struct {
		others           int
		roundTrip, limit time.Duration
	}{
		"alone":                 {0, 0, callLimit},
		"beside others":         {1, 10 * time.Millisecond, callLimit},
		"far away":              {0, time.Second, callLimit + time.Second},
		"far and beside others": {100, time.Second, callLimit + overtakenAfter + 3*time.Second},
	} {
		bubble.Run(t, func(t *testing.T) {
			c, network := dialSlowLink(t, neverAnswer)
			setRoundTrip(network, x.roundTrip)
			for range x.others {
				go func() {
					for callWithLimit(c, MethodPing, &Ping{}, &Pong{}) == nil {
					}
				}()
			}
			begin := time.Now()
			wantKind(t, name, callWithLimit(c, MethodShard, &Ping{}, &Pong{}), eggs.Indeterminate)
			if took := time.Since(begin); took > x.limit || c.Err() != nil {
				t.Errorf("%s: ended after %v; the connection: %v", name, took, c.Err())
			}
		})
	}
}

// TestPartitionDuringRequest: a backlog does not delay the detection of a lost peer.
func TestPartitionDuringRequest(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, network := dialSlowLink(t, neverAnswer)
		go callWithLimit(c, MethodShard, padded(4<<20), &Pong{})
		time.Sleep(10 * time.Second)
		require.NoError(t, c.Err())
		network.Set(clientIP, serverIP, memnet.Path{Cut: true})
		time.Sleep(silentDead * c.ping / 2)
		wantKind(t, "the connection", c.Err(), eggs.Unavailable)
	})
}

// TestHandlerProgressReachesCaller: a handler may itself wait for a slow link, as a commit does.
func TestHandlerProgressReachesCaller(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, _ := dialSlowLink(t, func(ctx context.Context, _ []byte, _ *Hello) (Message, error) {
			for range 20 {
				time.Sleep(time.Second)
				progress.Mark(ctx)
			}
			return &Pong{}, ctx.Err()
		})
		require.NoError(t, callWithLimit(c, MethodShard, &Ping{}, &Pong{}))
	})
}

// TestPollingTimesOut: a short call that a tick happened to find under way counted as progress, so a loop that polled
// for something outlived its timeout.
func TestPollingTimesOut(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, network := dialSlowLink(t, neverAnswer)
		setRoundTrip(network, 10*time.Millisecond)
		ctx, cancel := progress.WithTimeout(t.Context(), callLimit)
		defer cancel()
		for begin := time.Now(); c.Call(ctx, MethodPing, &Ping{}, &Pong{}) == nil; {
			if time.Since(begin) > callLimit {
				t.Fatal("the calls extend their timeout")
			}
		}
	})
}
