package repair_test

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestFirstPageIsBounded: a node's status reads the first page of each shard. That read all spans of a large file, so
// the status timed out during an outage.
func TestFirstPageIsBounded(t *testing.T) {
	w, c := memcluster.NewWithPolicy(t, memcluster.Config{}, memcluster.Policy(0, 0))
	putBytes(t, c, "f", 3*64<<10)
	shard := w.Shard(eggs.Root.Shard())
	q := &wire.CountSafety{Down: []uint64{uint64(w.Disks()[0].ID)}, Limit: 2}
	first := shard.CountSafety(q)
	if first.End || first.Safety.Degraded != nil || first.Next == 0 {
		t.Fatalf("a first page of 2 spans has read a file of 3: %v", first)
	}
	q.After = first.Next
	if next := shard.CountSafety(q); !next.End || next.Safety.Degraded.GetFiles() != 1 {
		t.Errorf("the second page: %v", next)
	}
}
