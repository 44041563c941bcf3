package blocklease

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/testing/bubble"
	"eggsfs/wire"
)

// TestTooFewDisks: each refusal costs a commit, so a series that is wider than the usable disks asks only now and then.
func TestTooFewDisks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var requests atomic.Int64
		p := New(Config{
			Map:    func() *rpc.Map { return &rpc.Map{Routes: &wire.Routes{Protocol: wire.MaxVersion}} },
			Logger: slog.New(slog.DiscardHandler),
			Commit: func(context.Context, eggs.ShardID, *wire.Verb) (*wire.ShardReply, error) {
				requests.Add(1)
				return nil, eggs.E("test", eggs.NoSpace, "too few disks")
			},
		})
		defer p.Close()
		for want := int64(1); want <= 2; want++ {
			for range retryAfter / time.Second {
				if p.Take(Kind{Parity: eggs.Parity{D: 4, P: 2}}, eggs.CellAlign, nil) != nil {
					t.Fatal("got a slot without a lease")
				}
				time.Sleep(time.Second)
			}
			if synctest.Wait(); requests.Load() != want {
				t.Fatalf("%d requests, want %d", requests.Load(), want)
			}
		}
	})
}
