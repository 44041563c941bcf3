package blockio

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/erasure"
)

// Recovered is the result of Recover.
type Recovered struct {
	Blocks  map[int][]byte    // by position: the requested blocks, and others that turned out to be bad
	Bad     []int             // positions that were not requested and are missing or corrupt
	Copied  int               // how many of Blocks were read from their own disk
	Buffers []*erasure.Buffer // hold Blocks; the caller releases them
}

// Recover returns the blocks of a span at the positions in want. It reads them from their own disks if possible, and
// otherwise reconstructs them. Every block is verified as a whole. Kinds: Corrupt if fewer than D blocks are good;
// Unavailable or Busy if that is because disks are unreachable or overloaded.
func (c *Client) Recover(ctx context.Context, file eggs.InodeID, s *Span, want []int) (*Recovered, error) {
	rec := &Recovered{Blocks: make(map[int][]byte)}
	sr := c.NewSpanRead(file, s, nil)
	blocks := make([][]byte, len(s.Certs))
	cluster := c.rpc.Map()
	var first, rest []int // the requested blocks are read first, others only if necessary
	for i := range s.Certs {
		switch wanted := slices.Contains(want, i); {
		case wanted && cluster.Reachable(diskOf(s.Certs[i])):
			first = append(first, i)
		case !wanted:
			rest = append(rest, i)
		}
	}
	c.readWholeBlocks(ctx, sr, rec, first, blocks)
	rec.Copied = len(rec.Blocks)
	if err := c.reconstructWhole(ctx, sr, rec, want, rest, blocks); err != nil {
		for _, b := range rec.Buffers {
			b.Release()
		}
		return nil, err
	}
	for i := range rec.Blocks {
		if !slices.Contains(want, i) && sr.bad[i] == nil {
			delete(rec.Blocks, i) // it was read only to rebuild others
		}
	}
	return rec, nil
}

// reconstructWhole uses the blocks in rest to reconstruct the missing blocks of want, and any that turn out to be bad.
func (c *Client) reconstructWhole(ctx context.Context, sr *SpanRead, rec *Recovered, want, rest []int,
	blocks [][]byte,
) error {
	missing := func() (out []int) {
		for i := range blocks {
			if blocks[i] == nil && (slices.Contains(want, i) || eggs.KindOf(sr.bad[i]) == eggs.Corrupt ||
				eggs.KindOf(sr.bad[i]) == eggs.NotExist) {
				out = append(out, i)
			}
		}
		return out
	}
	if len(missing()) == 0 {
		return nil
	}
	cluster := c.rpc.Map()
	slices.SortStableFunc(rest, func(a, b int) int {
		return boolInt(sr.avoided(cluster, a)) - boolInt(sr.avoided(cluster, b))
	})
	d := int(sr.span.Layout.Parity.D)
	for len(rec.Blocks) < d {
		n := d - len(rec.Blocks)
		if len(rest) < n {
			return sr.tooFewBlocks(n - len(rest))
		}
		c.readWholeBlocks(ctx, sr, rec, rest[:n], blocks)
		rest = rest[n:]
		if ctx.Err() != nil {
			return rpc.TimeoutError(ctx, false, nil)
		}
	}
	lost := missing()
	for _, i := range lost {
		if !slices.Contains(want, i) {
			rec.Bad = append(rec.Bad, i)
		}
	}
	if err := erasure.Rebuild(sr.span.Layout, blocks, lost); err != nil {
		return err
	}
	for _, i := range lost {
		if crc := erasure.CRC(blocks[i]); crc != sr.span.crcs[i] {
			return eggs.E("client.Rebuild", eggs.Corrupt, fmt.Sprintf(
				"block %d of the span at %d: checksum %08x, wanted %08x", i, sr.span.Offset, crc, sr.span.crcs[i]))
		}
		rec.Blocks[i] = blocks[i]
	}
	return nil
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// readWholeBlocks reads whole blocks concurrently, and records the failures in sr.
func (c *Client) readWholeBlocks(ctx context.Context, sr *SpanRead, rec *Recovered, which []int, blocks [][]byte) {
	size := sr.span.Layout.BlockSize()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, i := range which {
		buf := erasure.NewBuffer(int(size))
		rec.Buffers = append(rec.Buffers, buf)
		wg.Go(func() {
			err := c.get(ctx, sr.span.Certs[i], 0, size, intoBuffer(buf.Bytes, 0))
			if err == nil && erasure.CRC(buf.Bytes) != sr.span.crcs[i] {
				err = eggs.E("client.GetBlock", eggs.Corrupt, "a block holds other bytes than were written")
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				sr.bad[i] = err
				return
			}
			blocks[i] = buf.Bytes
			rec.Blocks[i] = buf.Bytes
		})
	}
	wg.Wait()
}
