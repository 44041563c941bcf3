//go:build grow

package fsck

import (
	"os"
	"runtime/debug"
	"strconv"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/internal/testing/bigtree"
	"eggsfs/raftshard"
)

// TestScaleMemory checks and backs up a shard of FILES files (8,000,000) of one 10+4 span on 3,598 disks. The shard is in
// a real store; the disks' lists are made up. The node's part and the command's together add at most 256 MiB to the live
// heap.
func TestScaleMemory(t *testing.T) {
	c := bigtree.Shard{Files: 8_000_000, Sets: 257}
	if n, err := strconv.Atoi(os.Getenv("FILES")); err == nil {
		c.Files = n
	}
	// The store's block cache is on the heap, and any reads fill it. It is sized by this limit: 56 MiB, which count.
	limit := debug.SetMemoryLimit(896 << 20)
	view := bigtree.Open(t, c, raftshard.NewMachine(eggs.Root.Shard(), nil)).View()
	defer view.Close()
	debug.SetMemoryLimit(limit)
	m := &heapMeter{Reader: view, every: max(c.Files/5000, 1)}
	check := m.added(func() { checkBigShard(t, m, c, spill.DefaultMemory, maxListers) })
	backup := m.added(func() { backUpBigShard(t, m, c, spill.DefaultMemory) })
	t.Logf("%d files: fsck adds %d MiB to the live heap, and a backup %d MiB", c.Files, check>>20, backup>>20)
	if max(check, backup) > 256<<20 {
		t.Error("that is more than 256 MiB")
	}
}
