package client_test

import (
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestQueuedRepairIsNoStall: requests of repair wait for their disks' rates for longer than the timeouts of stalled
// disks, and succeed at the first attempt. Those of clients do not wait.
func TestQueuedRepairIsNoStall(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := newCluster(t, memcluster.Config{Disks: 3, Network: inMemory(t)})
		for _, d := range w.Disks() {
			d.Queue(15 * time.Second)
		}
		id := put(t, c, eggs.Root, "f", content(200_000))
		spans, _, err := c.BlockSpans(bg, id, 0)
		must(t, err)
		ctx := blockio.WithPriority(bg, wire.BlockRequest_REPAIR)
		must(t, c.CheckBlock(ctx, spans[0].Blocks[0]))
		rec, err := blocks.New(c).RecoverBlocks(ctx, spans[0], []int{0})
		must(t, err)
		defer rec.Release()
		must(t, blocks.New(c).ReplaceBlocks(ctx, spans[0], rec.Blocks, nil))
		queued := 0
		for _, d := range w.Disks() {
			queued += d.Background()
		}
		if queued != 3 {
			t.Errorf("%d requests were queued, want a check, a get and a put", queued)
		}
	})
}
