package transfer

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/testing/memcluster"
)

// TestSpanLimit: a large file gets short spans only if the replica stores it on flash.
func TestSpanLimit(t *testing.T) {
	f := &treesync.File{Source: &client.Attr{Size: 1 << 40}, Dir: eggs.Root}
	for class, want := range map[uint8]int{eggs.ClassHDD: eggs.MaxSpan, eggs.ClassFlash: maxSpan} {
		c := &Content{cfg: Config{Replica: memcluster.New(t, memcluster.Config{Class: class}).Client()}}
		if got, err := c.spanLimit(t.Context(), f); got != want || err != nil {
			t.Errorf("class %d: %d bytes, want %d: %v", class, got, want, err)
		}
	}
}
