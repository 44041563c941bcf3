package gc_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var bg = context.Background()

func newCollector(c client.Operator) *gc.Collector { return gc.NewCollector(gc.Config{Client: c}) }

// inBubble runs f with a cluster on the fake clock, where a collector's pauses take no real time.
func inBubble(t *testing.T, p *wire.Policies, f func(*testing.T, *memcluster.World, *client.Client)) {
	bubble.Run(t, func(t *testing.T) {
		w, c := memcluster.NewWithPolicy(t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")}, p)
		f(t, w, c)
	})
}

// background runs a collector on some shards until the test ends.
func background(t *testing.T, c client.Operator, leads func(eggs.ShardID) bool) {
	g := gc.NewCollector(gc.Config{Client: c, Interval: 100 * time.Millisecond, Leads: leads})
	var wg sync.WaitGroup
	wg.Go(func() { g.Run(t.Context()) })
	t.Cleanup(wg.Wait)
}

// collectAll collects until nothing more can be freed.
func collectAll(t testing.TB, g *gc.Collector) gc.Report {
	t.Helper()
	r, err := g.CollectAll(bg)
	require.NoError(t, err)
	return r
}
