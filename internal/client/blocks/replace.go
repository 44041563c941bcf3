package blocks

import (
	"context"
	"maps"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/blockswap"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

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
func (c *Client) RecoverBlocks(ctx context.Context, b *client.BlockSpan, want []int) (*Recovered, error) {
	r, err := c.Connection().Blocks.Recover(ctx, b.File, b.Stored, want)
	if err != nil {
		return nil, rpc.Fail("RecoverBlocks", b.File, "", err)
	}
	return &Recovered{Blocks: r.Blocks, Bad: r.Bad, Copied: r.Copied, bufs: r.Buffers}, nil
}

// ReplaceBlocks writes blocks, by position, to other disks than those in avoid, and atomically swaps them into the span
// if that still has the blocks listed in b. The garbage collector erases the old blocks. Kinds: Conflict if the span or
// its file has changed, NoSpace if no disks are available, BadDisk if disks fail.
func (c *Client) ReplaceBlocks(
	ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, avoid []eggs.DiskID,
) error {
	return rpc.Fail("ReplaceBlocks", b.File, "", c.replaceBlocks(ctx, b, blocks, nil, avoid))
}

// ReplaceBlocksOn is ReplaceBlocks with a disk for each block, in the order of their positions.
// Kind NoSpace if the shard refuses these disks.
func (c *Client) ReplaceBlocksOn(
	ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, disks []eggs.DiskID,
) error {
	if len(disks) != len(blocks) {
		return eggs.E("client.ReplaceBlocksOn", eggs.Invalid, "each block needs one disk")
	}
	return rpc.Fail("ReplaceBlocksOn", b.File, "", c.replaceBlocks(ctx, b, blocks, disks, nil))
}

func (c *Client) replaceBlocks(
	ctx context.Context, b *client.BlockSpan, blocks map[int][]byte, to, avoid []eggs.DiskID,
) error {
	most := max(1, min(eggs.MaxParity, int(eggs.MaxSpan/b.BlockSize())))
	for part := range slices.Chunk(slices.Sorted(maps.Keys(blocks)), most) {
		s := blockswap.Positions(b.File, b.Offset, b.Blocks, b.Stored.Class, part)
		s.Avoid, s.Label = avoid, blockswap.LabelOf(b.Stored.Origin, b.Stored.Layout)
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
	s.Shard, s.Logger = c.Shard, c.Connection().Logger
	s.Put = func(ctx context.Context, certs []*wire.Certificate) ([]*wire.Proof, []eggs.DiskID, error) {
		proofs := make([]*wire.Proof, len(certs))
		var failures blockio.PutFailures
		var mu sync.Mutex
		var wg sync.WaitGroup
		for n, cert := range certs {
			wg.Go(func() {
				var err error
				proofs[n], err = c.Connection().Blocks.Put(ctx, cert, pages[n], cells[n], space(cert.Disk))
				if err != nil {
					mu.Lock()
					defer mu.Unlock()
					failures.Add(eggs.DiskID(cert.Disk), err)
				}
			})
		}
		if wg.Wait(); failures.Err != nil {
			return nil, failures.Bad, failures.Final("client.PutBlock")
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
	conn, err := c.Connection().RPC.Conn(ctx, node)
	if err != nil {
		return nil, err
	}
	reply := &wire.ReplaceBlocksReply{}
	if err := conn.Call(ctx, wire.MethodReplaceBlocks, r, reply); err != nil {
		return nil, err
	}
	return reply, nil
}
