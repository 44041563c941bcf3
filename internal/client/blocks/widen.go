package blocks

import (
	"context"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/blockswap"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// Widen rewrites a narrow span at the width that its policy wanted, and atomically swaps all its blocks if it still has
// those listed in b. Open readers find the new blocks, and the garbage collector erases the old ones. Kinds: Conflict
// if the span or its file has changed, NoSpace if there are still too few disks, Corrupt or Unavailable if it cannot be
// read. The disks that have the old blocks may be full.
func (c *Client) Widen(ctx context.Context, b *client.BlockSpan) error {
	return rpc.Fail("Widen", b.File, "", c.widen(ctx, b))
}

func (c *Client) widen(ctx context.Context, b *client.BlockSpan) error {
	if b.Want.Blocks() <= b.Parity.Blocks() {
		return eggs.E("client.Widen", eggs.Invalid, "the span is as wide as its policy wanted")
	}
	l, err := erasure.Plan(b.Size, b.Want, b.Stored.Layout.CellSize)
	if err != nil {
		return err
	}
	return c.reencode(ctx, b, l, func(s *blockswap.Swap) {
		for _, d := range c.Routes().GetDisks() {
			if d.Free >= 2*uint64(l.BlockSize()) { // a block also has a header and checksums
				continue
			}
			if isOn(b, d.Id) {
				s.Scratch.AnyFreeSpace = true
			} else if d.Free < uint64(l.BlockSize()) && len(s.Avoid) < blockswap.MaxAvoid {
				s.Avoid = append(s.Avoid, eggs.DiskID(d.Id))
			}
		}
		s.Exchange = func(scratch uint64, cookie []byte) *wire.Verb {
			return &wire.Verb{Verb: &wire.Verb_WidenSpan{WidenSpan: &wire.WidenSpan{
				File: uint64(b.File), Offset: uint64(b.Offset), Scratch: scratch, Cookie: cookie, Old: b.BlockIDs(),
			}}}
		}
	})
}

// reencode reads a span and writes it to a scratch file in another layout. setup completes the swap with the verb that
// exchanges the blocks.
func (c *Client) reencode(
	ctx context.Context, b *client.BlockSpan, l erasure.Layout, setup func(*blockswap.Swap),
) error {
	buf := erasure.NewBuffer(int(l.Padded()))
	defer buf.Release()
	data := buf.Bytes[:b.Size]
	if err := c.readSpanWhole(ctx, b, data); err != nil {
		return err
	}
	enc, err := erasure.Encode(l, data)
	if err != nil {
		return err
	}
	defer enc.Release()
	s := &blockswap.Swap{File: b.File, Scratch: &wire.InitiateSpan{
		Size: uint64(b.Size), Crc: enc.CRC, D: uint32(l.Parity.D), P: uint32(l.Parity.P),
		Stripes: uint32(l.Stripes), CellSize: l.CellSize, Class: b.Stored.Class,
		BlockCrcs: enc.BlockCRCs, StripeCrcs: enc.StripeCRCs,
	}}
	s.Label = blockswap.LabelOf(b.Stored.Origin, l)
	setup(s)
	return c.swapBlocks(ctx, s, enc.PageCRCs, enc.Blocks, func(disk uint64) blockio.Space {
		if s.Scratch.AnyFreeSpace && isOn(b, disk) { // the erase of the old block returns the space
			return blockio.UseReserve
		}
		return blockio.FreeSpace
	})
}

func isOn(b *client.BlockSpan, disk uint64) bool {
	return slices.ContainsFunc(b.Blocks, func(c *wire.Certificate) bool { return c.Disk == disk })
}

// readSpanWhole fills data with the bytes of a span, from whole blocks that are verified.
func (c *Client) readSpanWhole(ctx context.Context, b *client.BlockSpan, data []byte) error {
	want := make([]int, b.Parity.D)
	for i := range want {
		want[i] = i
	}
	rec, err := c.RecoverBlocks(ctx, b, want)
	if err != nil {
		return err
	}
	defer rec.Release()
	for e := range b.Stored.Layout.Extents(0, b.Size) {
		copy(data[e.Span:], rec.Blocks[e.Block][e.Offset:][:e.Length])
	}
	if crc := erasure.CRC(data); crc != b.Stored.CRC {
		return eggs.E("client.ReadSpan", eggs.Corrupt, fmt.Sprintf(
			"span at %d: checksum %08x, wanted %08x", b.Offset, crc, b.Stored.CRC))
	}
	return nil
}
