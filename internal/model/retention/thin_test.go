package retention

import (
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestSpareErasedContent: the last content before an empty version stays spared when a budget erases it. Otherwise an
// older version would take its time.
func TestSpareErasedContent(t *testing.T) {
	edges := []*wire.SnapshotEdge{{Target: 1, Size: 5, Hidden: true}, {Target: 2}}
	out := []bool{true, false}
	SpareContent(edges, out, func(eggs.InodeID) Content { return Content{} })
	if slices.Contains(out, true) {
		t.Errorf("thinned out: %v", out)
	}
}
