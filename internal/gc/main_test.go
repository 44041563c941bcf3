package gc_test

import (
	"context"
	"testing"

	"go.uber.org/goleak"

	"eggsfs/client"
	"eggsfs/internal/gc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var bg = context.Background()

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newCollector(c client.Operator) *gc.Collector { return gc.NewCollector(gc.Config{Client: c}) }

// collectAll collects until nothing more can be freed.
func collectAll(t testing.TB, g *gc.Collector) gc.Report {
	t.Helper()
	r, err := g.CollectAll(bg)
	must(t, err)
	return r
}
