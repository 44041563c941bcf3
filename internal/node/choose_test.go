package node

import (
	"fmt"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocklease"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestSpinningDisksAndFlash: on a real node with both classes, the default policy gives spinning disks no tiny blocks
// of wide codes, and keeps each span on one class, also with leased blocks. Such spans are not narrow, and a rewrite
// leaves them alone. An operator may name a span's disks.
func TestSpinningDisksAndFlash(t *testing.T) {
	needs.Time(t)
	var cfg Config
	for i := range 9 {
		cfg.Disks = append(cfg.Disks, Disk{Path: t.TempDir(), Class: eggs.ClassHDD + uint8(i/6)})
	}
	n, ctx := startNode(t, cfg), t.Context()
	c := n.client
	wait.Until(t, "the client has the default of nine disks", func() bool {
		r := c.Routes()
		return r.MemberDisks == 9 && len(repair.NewPlacement(r).Table().Open()) == 9 && len(r.DefaultSpans.Classes) == 3
	})
	_, err := c.FreshPolicies(ctx, eggs.Root) // the node may have cached the default of an earlier protocol
	require.NoError(t, err)
	disks, files := repair.NewPlacement(c.Routes()).Table(), 0
	put := func(size int, want string) {
		files++
		w, err := c.Create(ctx, eggs.Root, fmt.Sprint(files), client.CreateOptions{Mode: 0o644})
		require.NoError(t, err)
		_, err = w.Write(append(make([]byte, size-1), 1))
		require.NoError(t, err)
		_, err = w.Close(ctx)
		require.NoError(t, err)
		spans, _, err := c.BlockSpans(ctx, w.ID(), 0)
		require.NoError(t, err)
		s, onFlash := spans[0], 0
		for _, b := range s.Blocks {
			if uint8(disks.Disk(eggs.DiskID(b.Disk)).Class) == eggs.ClassFlash {
				onFlash++
			}
		}
		// Whether flash has room for the small ones depends on the fill of this machine's file system.
		if s.Parity.String() != want || s.Want != (eggs.Parity{}) || onFlash > 0 && (onFlash < 3 || s.Parity.D > 1) {
			t.Errorf("%d bytes: %v of %v, with %d blocks on flash; want %s", size, s.Parity, s.Want, onFlash, want)
		}
	}
	for range 2 * blocklease.FirstAfter {
		put(129<<10, "1+2")
	}
	put(2_000_000, "2+2")
	put(4<<20, "4+2")
	r := repair.NewRewriter(repair.NewWorker(c, repair.WorkerConfig{Rate: -1}), repair.RewriteConfig{
		Client: c, Failed: func(path string, _ bool, err error) { t.Errorf("%s: %v", path, err) },
	})
	require.NoError(t, r.Run(ctx, "/"))
	if s := r.Stats(); int(s.Examined) != files || s.Spans+s.Relabeled > 0 {
		t.Errorf("a rewrite: %+v", s)
	}

	initiate := func(disk uint64) (*wire.ShardReply, error) {
		return c.Shard(ctx, 0, &wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
			&wire.Verb{Verb: &wire.Verb_InitiateSpan{InitiateSpan: &wire.InitiateSpan{
				Size: 1, D: 1, Stripes: 1, CellSize: 4096, BlockCrcs: []uint32{0}, StripeCrcs: []uint32{0},
				Disks: []uint64{disk},
			}}})
	}
	for d := range disks.All() {
		reply, err := initiate(d.Id)
		require.NoError(t, err)
		if got := reply.Results[1].GetSpanInitiated().Certificates[0].Disk; got != d.Id {
			t.Errorf("disk %x was named, and %x chosen", d.Id, got)
		}
	}
	if _, err := initiate(1); eggs.KindOf(err) != eggs.NoSpace {
		t.Errorf("an unknown disk was named: %v", err)
	}
}
