package repair_test

import (
	"errors"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func copyOf(t *testing.T, c *client.Client, id, dir eggs.InodeID, name string) eggs.InodeID {
	t.Helper()
	a, err := c.Stat(bg, id)
	require.NoError(t, err)
	w, err := c.CreateCopy(bg, &a, dir, name, client.CreateOptions{})
	require.NoError(t, err)
	_, err = w.Close(bg)
	require.NoError(t, err)
	return w.ID()
}

// TestRepairOfSharedSpans: a lost disk and a reported block are repaired once for all copies, after the source is gone.
func TestRepairOfSharedSpans(t *testing.T) {
	needs.Time(t)
	w, c := newLargeWorld(t)
	source, data := putBytes(t, c, "source", 300_000)
	dir := memcluster.Mkdir(t, c, eggs.Root, "dir")
	copies := []eggs.InodeID{copyOf(t, c, source, eggs.Root, "a"), copyOf(t, c, source, dir, "b")}
	require.NoError(t, c.Unlink(bg, eggs.Root, "source", 0))
	collected(t, c)
	blocks, lost := w.Blocks(), eggs.DiskID(spansOf(t, c, copies[0])[0].Blocks[0].Disk)
	w.Disk(lost).Lose()
	w.SetDisk(bg, c, lost, "retired")
	err := newCommand(c).Once(bg, []eggs.DiskID{lost})
	require.NoError(t, err)
	span := spansOf(t, c, copies[1])[2]
	bad := span.Blocks[1]
	w.Disk(eggs.DiskID(bad.Disk)).FlipBit(eggs.BlockID(bad.Block), 0)
	replaced, err := newCommand(c).RepairBlocks(bg, []*wire.BadBlock{
		{File: uint64(copies[1]), Offset: uint64(span.Offset), Disk: bad.Disk, Block: bad.Block},
	})
	require.NoError(t, err)
	collected(t, c)
	if on(t, c, copies, lost) > 0 || replaced != 1 || w.Blocks() != blocks ||
		slices.Contains(spansOf(t, c, copies[0])[2].BlockIDs(), bad.Block) {
		t.Errorf("%d blocks on the lost disk, %d replaced, %d in all; want 0, 1, %d",
			on(t, c, copies, lost), replaced, w.Blocks(), blocks)
	}
	for _, id := range copies {
		reads(t, c, id, data)
	}
	noLeaks(t, w, c)
}

// TestParityOfSharedSpans: a copy is as safe as its directory asks for, and its rewrite does not weaken its source.
func TestParityOfSharedSpans(t *testing.T) {
	w, c := newLargeWorld(t)
	source, data := putBytes(t, c, "source", 4<<16)
	safer, scratch := memcluster.Mkdir(t, c, eggs.Root, "safer"), memcluster.Mkdir(t, c, eggs.Root, "scratch")
	setParity(t, c, safer, 4, 3)
	setParity(t, c, scratch, 4, 1)
	narrower := memcluster.Mkdir(t, c, eggs.Root, "narrower")
	setParity(t, c, narrower, 2, 2)
	wantParity(t, c, "2+2", copyOf(t, c, source, narrower, "f"))
	safe, shared := copyOf(t, c, source, safer, "f"), copyOf(t, c, source, scratch, "f")
	wantParity(t, c, "4+3", safe)
	reads(t, c, safe, data)
	if _, failed := rewrite(t, repair.RewriteConfig{Client: c}, "/scratch"); !errors.Is(failed["/scratch/f"], eggs.Invalid) {
		t.Errorf("the rewrite to less parity: %v", failed)
	}
	wantParity(t, c, "4+2", source, shared)
	setParity(t, c, scratch, 4, 4)
	rewrite(t, repair.RewriteConfig{Client: c}, "/scratch")
	wantParity(t, c, "4+4", source, shared)
	noLeaks(t, w, c)
}
