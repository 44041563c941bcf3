package rpc

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestRejectionAfterLostReply: an error that is not the group's reply, such as a revoked key or a node without space,
// was reported as a definite failure although an earlier attempt may have been applied.
func TestRejectionAfterLostReply(t *testing.T) {
	const group = eggs.GroupID(0)
	newReply := func() wire.Message { return &wire.ShardReply{} }
	calls := map[string]func(*Client) error{
		"Do": func(c *Client) error {
			_, err := c.Do(context.Background(), &Change{
				Group: group, Method: wire.MethodShard, Session: newSession(group, 1), Reply: newReply,
				Build:   func(_, _, _ uint64) wire.Message { return &wire.ShardRequest{} },
				Refusal: func(m wire.Message) *wire.Error { return m.(*wire.ShardReply).Error },
			})
			return err
		},
		"CallIdempotent": func(c *Client) error {
			_, err := c.CallIdempotent(context.Background(), group, wire.MethodShard, &wire.ShardRequest{}, newReply)
			return err
		},
	}
	for name, call := range calls {
		for first, want := range map[eggs.Kind]eggs.Kind{
			eggs.Indeterminate: eggs.Indeterminate, eggs.Unavailable: eggs.NoSpace,
		} {
			bubble.Run(t, func(t *testing.T) {
				if err := call(clientWithErrors(t, first, eggs.NoSpace)); eggs.KindOf(err) != want {
					t.Errorf("%s after %q: %v, want Kind %q", name, first, err, want)
				}
			})
		}
	}
}

// clientWithErrors returns a client of the leader, whose attempts fail with these kinds in turn.
func clientWithErrors(t *testing.T, kinds ...eggs.Kind) *Client {
	host := startMapNodes(t, 0).network.Host("10.0.1.1")
	watcher := NewWatcher([]string{nodeAddr(1)})
	c := New(Config{
		Router: watcher, Random: rand.Uint64, Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
		Dial: func(ctx context.Context, addr, _ string) (net.Conn, error) { return host.Dial(ctx, addr) },
		Self: 2,
		Local: func(context.Context, wire.Method, wire.Message) (wire.Message, error) {
			err := eggs.E("test", kinds[0], "")
			kinds = kinds[1:]
			return nil, err
		},
	})
	t.Cleanup(func() { c.Close(); c.Wait() })
	require.NoError(t, c.Watch(t.Context(), watcher))
	return c
}
