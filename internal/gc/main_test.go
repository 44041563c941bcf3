package gc_test

import (
	"context"
	"testing"

	"go.uber.org/goleak"

	"eggsfs/client"
	"eggsfs/internal/gc"
	"eggsfs/internal/testing/require"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var bg = context.Background()

func newCollector(c client.Operator) *gc.Collector { return gc.NewCollector(gc.Config{Client: c}) }

// collectAll collects until nothing more can be freed.
func collectAll(t testing.TB, g *gc.Collector) gc.Report {
	t.Helper()
	r, err := g.CollectAll(bg)
	require.NoError(t, err)
	return r
}
