package rpc

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// TestSeedNameWithSeveralAddresses: a client never got past the first address of a name if that one was silent, as the
// former address of a pod is. And when all nodes had moved, it waited for each of them before it tried the name again.
func TestSeedNameWithSeveralAddresses(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const client, silent, moved = "10.0.1.1", "10.0.0.99", "10.0.9.1"
		w := startMapNodes(t, 0)
		w.network.Set(client, silent, memnet.Path{Cut: true})
		var dials, beforeName atomic.Int64
		var node atomic.Pointer[string]
		node.Store(new("10.0.0.1"))
		watcher := NewWatcher([]string{"nodes:1"})
		watcher.lookup = func(context.Context, string) ([]string, error) { return []string{silent, *node.Load()}, nil }
		c := New(Config{
			Router: watcher, Random: rand.Uint64, Timeout: time.Minute, Logger: slog.New(slog.DiscardHandler),
			Dial: func(ctx context.Context, addr, _ string) (net.Conn, error) {
				earlier := dials.Add(1) - 1
				switch addr {
				case "nodes:1":
					beforeName.Store(earlier)
					addr = silent + ":1"
				case moved + ":1":
					return w.network.Host("10.0.1.2").Dial(ctx, nodeAddr(1))
				}
				return w.network.Host(client).Dial(ctx, addr)
			},
		})
		t.Cleanup(func() { c.Close(); c.Wait() })
		require.NoError(t, c.Watch(t.Context(), watcher))

		node.Store(new(moved))
		for id := 1; id <= spreadAbove+1; id++ {
			w.network.Set(client, fmt.Sprint("10.0.0.", id), memnet.Path{Cut: true})
		}
		dials.Store(0)
		time.Sleep(time.Minute)
		if n := beforeName.Load(); n != nodesBeforeSeeds {
			t.Errorf("%d nodes were dialed before the name, want %d", n, nodesBeforeSeeds)
		}
		watcher.mu.Lock()
		defer watcher.mu.Unlock()
		if watcher.current != moved+":1" {
			t.Errorf("subscribed at %s, want %s", watcher.current, moved)
		}
	})
}
