package repair_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// panicking stands for a bug in the repair of one file.
type panicking struct {
	client.Operator
	file eggs.InodeID
}

func (p panicking) RecoverBlocks(ctx context.Context, s *client.BlockSpan, at []int) (*client.Recovered, error) {
	if s.File == p.file {
		panic("planted")
	}
	return p.Operator.RecoverBlocks(ctx, s, at)
}

// A panic costs the repair of its file. That keeps its blocks, and does not count as lost.
func TestPanicCostsOneFile(t *testing.T) {
	w, c := newLargeWorld(t)
	files := putFiles(t, c, 6, 100_000, 1000)
	span := spansOf(t, c, files.ids[0])[0]
	disk := eggs.DiskID(span.Blocks[0].Disk)
	w.SetDisk(bg, c, disk, "draining")
	ctx := bug.NewContext(bg, bug.NewLog(io.Discard))
	p := newCommand(panicking{c, files.ids[0]})
	if _, ok := errors.AsType[*bug.Error](p.Once(ctx, nil)); !ok || p.stats().Lost > 0 {
		t.Errorf("no failure of a bug: %+v", p.stats())
	}
	if n := on(t, c, files.ids[1:], disk); n > 0 || !slices.Equal(spansOf(t, c, files.ids[0])[0].BlockIDs(), span.BlockIDs()) {
		t.Errorf("%d blocks of other files are left, or the file has changed", n)
	}
	reply, err := p.worker.Serve(ctx, &wire.ReplaceBlocks{File: uint64(span.File), Old: span.BlockIDs(), Positions: []uint32{0}})
	require.NoError(t, err)
	if err := reply.Error.AsError(); err == nil || eggs.KindOf(err) != eggs.Other || reply.Unreadable {
		t.Errorf("a worker answers %v", reply)
	}
	files.verify(t, c)
}
