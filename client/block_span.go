package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// BlockSpan is a span of blocks of a file, as it was when it was fetched.
type BlockSpan struct {
	File   eggs.InodeID
	Offset int64 // in the file, bytes
	Size   int64 // bytes of the span
	Parity eggs.Parity
	Want   eggs.Parity         // what its policy wanted, when the span is narrower; otherwise zero
	Blocks []*wire.Certificate // the read certificate of each block: disk, id, size in bytes, checksum

	Damaged     []uint64 // ids of the blocks that are known to be missing or corrupt
	Provisional bool     // its parity may be the default of a small cluster

	Space blockio.Space // that the new blocks of a replacement may take

	Stored *blockio.Span // its layout and checksums
}

// BlockSize is the bytes of each block.
func (b *BlockSpan) BlockSize() int64 { return int64(b.Stored.Layout.BlockSize()) }

// BlockIDs returns the ids of the span's blocks, in order.
func (b *BlockSpan) BlockIDs() []uint64 {
	ids := make([]uint64, len(b.Blocks))
	for i, block := range b.Blocks {
		ids[i] = block.Block
	}
	return ids
}

// BlockSpans lists spans of a file from offset on, without inline ones. next is the offset of the next page, or 0 at
// the end. Kind NotExist when the file is gone, Permission while it is being destroyed. Of a file under
// construction it lists the certified spans for the cluster key; otherwise Kind Permission.
func (c *Client) BlockSpans(ctx context.Context, id eggs.InodeID, offset int64) (
	spans []*BlockSpan, next int64, err error,
) {
	got, size, err := c.reads.Spans(ctx, id, offset)
	if err != nil {
		return nil, 0, fail("BlockSpans", id, "", err)
	}
	for _, s := range got {
		if next = s.End(); s.Inline == nil {
			spans = append(spans, blockSpan(id, s))
		}
	}
	if next >= size || len(got) == 0 {
		next = 0
	}
	return spans, next, nil
}

// ParseBlockSpans converts the answer to a GetSpans query for a file. It leaves out inline spans.
func ParseBlockSpans(id eggs.InodeID, got *wire.Spans) (spans []*BlockSpan, err error) {
	certs := got.GetRead()
	for _, w := range got.GetSpans() {
		s, n, err := blockio.ParseSpan(w, certs)
		if err != nil {
			return nil, fail("BlockSpans", id, "", err)
		}
		if certs = certs[n:]; s.Inline == nil {
			spans = append(spans, blockSpan(id, s))
		}
	}
	return spans, nil
}

func blockSpan(id eggs.InodeID, s *blockio.Span) *BlockSpan {
	return &BlockSpan{
		File: id, Offset: s.Offset, Size: s.Size, Parity: s.Layout.Parity, Want: s.Want, Blocks: s.Certs,
		Damaged: s.Damaged, Provisional: s.Provisional, Stored: s,
	}
}

// Class returns the storage class that the span requires, or eggs.ClassAny.
func (b *BlockSpan) Class() uint8 { return uint8(b.Stored.Class) }

// WideBlockSize returns the block size that the span will have after Widen.
func (b *BlockSpan) WideBlockSize() int64 {
	l, err := erasure.Plan(b.Size, b.Want, b.Stored.Layout.CellSize)
	if err != nil {
		return b.BlockSize()
	}
	return int64(l.BlockSize())
}

// CheckBlock has a disk verify every page of one block. Kind Corrupt, NotExist.
func (c *Client) CheckBlock(ctx context.Context, cert *wire.Certificate) error {
	return c.blocks.Check(ctx, cert)
}

// diskOf returns the disk that a certificate is for.
func diskOf(c *wire.Certificate) eggs.DiskID { return eggs.DiskID(c.Disk) }

// SpanTarget is the layout that a directory's policy asks for one span.
type SpanTarget struct {
	Parity    eggs.Parity
	Class     uint8 // storage class
	ByDefault bool  // no directory sets a span policy: this is the cluster's default
	Layout    erasure.Layout
}

// SpanTarget returns the layout that a span would have if it were written into dir now. The directory may be removed.
func (c *Client) SpanTarget(ctx context.Context, dir eggs.InodeID, b *BlockSpan) (SpanTarget, error) {
	f, err := c.effective(ctx, dir)
	if err != nil {
		return SpanTarget{}, fail("SpanTarget", dir, "", err)
	}
	k := spanClass(f.p, b.Size)
	l, err := erasure.Plan(b.Size, k.Parity, cellSize(f.p))
	if err != nil {
		return SpanTarget{}, fail("SpanTarget", b.File, "", err)
	}
	return SpanTarget{Parity: k.Parity, Class: k.Class, ByDefault: f.defaultSpans, Layout: l}, nil
}

// BlockSize returns the size of each block in bytes.
func (t SpanTarget) BlockSize() int64 { return int64(t.Layout.BlockSize()) }

// Matches reports whether a span has this parity, cell size and storage class.
func (t SpanTarget) Matches(b *BlockSpan) bool {
	return t.Layout == b.Stored.Layout && t.Class == b.Class()
}

// TargetWithParity returns the layout and the storage class that the span has, but with p parity blocks.
func (b *BlockSpan) TargetWithParity(p uint8) SpanTarget {
	l := b.Stored.Layout
	l.Parity.P = p
	return SpanTarget{Parity: l.Parity, Class: b.Class(), Layout: l}
}
