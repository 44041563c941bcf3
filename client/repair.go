package client

import (
	"context"
	"maps"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/model/blockswap"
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

	Space blockio.Space // that the new blocks of ReplaceBlocks may take

	span *blockio.Span
}

// BlockSize is the bytes of each block.
func (b *BlockSpan) BlockSize() int64 { return int64(b.span.Layout.BlockSize()) }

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
		Damaged: s.Damaged, Provisional: s.Provisional, span: s,
	}
}

// Class returns the storage class that the span requires, or eggs.ClassAny.
func (b *BlockSpan) Class() uint8 { return uint8(b.span.Class) }

// Recovered is the result of RecoverBlocks.
type Recovered struct {
	Blocks map[int][]byte // by position: the requested blocks, and others that turned out to be bad
	Bad    []int          // positions that were not requested and are missing or corrupt
	Copied int            // of Blocks, those that were read from their own disk
	bufs   []*erasure.Buffer
}

// Release frees the blocks' memory.
func (r *Recovered) Release() {
	for _, b := range r.bufs {
		b.Release()
	}
	r.bufs, r.Blocks = nil, nil
}

// RecoverBlocks returns blocks of a span by position. It reads them from their own disks if possible, and otherwise
// reconstructs them. Every block is verified as a whole. Kinds: Corrupt if fewer than D blocks are good; Unavailable or
// Busy if that is because disks are unreachable or overloaded.
func (c *Client) RecoverBlocks(ctx context.Context, b *BlockSpan, want []int) (*Recovered, error) {
	r, err := c.blocks.Recover(ctx, b.File, b.span, want)
	if err != nil {
		return nil, fail("RecoverBlocks", b.File, "", err)
	}
	return &Recovered{Blocks: r.Blocks, Bad: r.Bad, Copied: r.Copied, bufs: r.Buffers}, nil
}

// ReplaceBlocks writes blocks, by position, to other disks than those in avoid, and atomically swaps them into the span
// if that still has the blocks listed in b. The garbage collector erases the old blocks. Kinds: Conflict if the span or
// its file has changed, NoSpace if no disks are available, BadDisk if disks fail.
func (c *Client) ReplaceBlocks(ctx context.Context, b *BlockSpan, blocks map[int][]byte, avoid []eggs.DiskID) error {
	return fail("ReplaceBlocks", b.File, "", c.replaceBlocks(ctx, b, blocks, nil, avoid))
}

// ReplaceBlocksOn is ReplaceBlocks with a disk for each block, in the order of their positions.
// Kind NoSpace if the shard refuses these disks.
func (c *Client) ReplaceBlocksOn(ctx context.Context, b *BlockSpan, blocks map[int][]byte, disks []eggs.DiskID) error {
	if len(disks) != len(blocks) {
		return eggs.E("client.ReplaceBlocksOn", eggs.Invalid, "each block needs one disk")
	}
	return fail("ReplaceBlocksOn", b.File, "", c.replaceBlocks(ctx, b, blocks, disks, nil))
}

func (c *Client) replaceBlocks(
	ctx context.Context, b *BlockSpan, blocks map[int][]byte, to, avoid []eggs.DiskID,
) error {
	most := max(1, min(eggs.MaxParity, int(eggs.MaxSpan/b.BlockSize())))
	for part := range slices.Chunk(slices.Sorted(maps.Keys(blocks)), most) {
		s := blockswap.Positions(b.File, b.Offset, b.Blocks, b.span.Class, part)
		s.Avoid, s.Label = avoid, blockswap.LabelOf(b.span.Origin, b.span.Layout)
		var pages [][]byte
		var cells [][][]byte
		for _, i := range part {
			pages, cells = append(pages, erasure.PageCRCs(nil, blocks[i])), append(cells, [][]byte{blocks[i]})
			if len(to) > 0 {
				s.Scratch.Disks, to = append(s.Scratch.Disks, uint64(to[0])), to[1:]
			}
		}
		space := func(uint64) blockio.Space { return b.Space }
		if err := c.swapBlocks(ctx, s, pages, cells, space); err != nil {
			return err
		}
	}
	return nil
}

// swapBlocks runs s with the page checksums and the cells of each new block. It writes them concurrently.
func (c *Client) swapBlocks(
	ctx context.Context, s *blockswap.Swap, pages [][]byte, cells [][][]byte, space func(disk uint64) blockio.Space,
) error {
	s.Shard, s.Logger = c.Shard, c.log
	s.Put = func(ctx context.Context, certs []*wire.Certificate) ([]*wire.Proof, []eggs.DiskID, error) {
		proofs := make([]*wire.Proof, len(certs))
		var failures putFailures
		var mu sync.Mutex
		var wg sync.WaitGroup
		for n, cert := range certs {
			wg.Go(func() {
				var err error
				proofs[n], err = c.blocks.Put(ctx, cert, pages[n], cells[n], space(cert.Disk))
				if err != nil {
					mu.Lock()
					defer mu.Unlock()
					failures.add(diskOf(cert), err)
				}
			})
		}
		if wg.Wait(); failures.err != nil {
			return nil, failures.bad, failures.final("client.PutBlock")
		}
		return proofs, nil, nil
	}
	return s.Run(ctx)
}

// RequestReplacement has a node replace blocks of a span, and waits until it answers, stops responding or ctx ends. It
// does not retry. Kinds as for wire.Conn.Call; the node's own failure is in the reply.
func (c *Client) RequestReplacement(ctx context.Context, node eggs.NodeID, r *wire.ReplaceBlocks) (
	*wire.ReplaceBlocksReply, error,
) {
	conn, err := c.rpc.Conn(ctx, node)
	if err != nil {
		return nil, err
	}
	reply := &wire.ReplaceBlocksReply{}
	if err := conn.Call(ctx, wire.MethodReplaceBlocks, r, reply); err != nil {
		return nil, err
	}
	return reply, nil
}
