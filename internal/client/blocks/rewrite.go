package blocks

import (
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/blockswap"
	"eggsfs/wire"
)

// RewriteOptions are the options of RewriteWith and RelabelWith.
type RewriteOptions struct {
	PerDomain int           // the most blocks in one failure domain
	Avoid     []eggs.DiskID // disks that must not get a block
	// Chosen is called with the disks of each attempt, before they are written to. It may be nil.
	Chosen func([]eggs.DiskID)
	// ReferencesEver is that of the span's wire.Extent, if the target suits every file that shares spans of its holder.
	// Without it, a shared span can only gain parity: Kind Invalid.
	ReferencesEver uint64
}

// RewriteWith writes a span in the layout t, and exchanges all its blocks in one step if it still has those that b
// lists. The bytes are verified against the span's checksum. Open readers find the new blocks, and the garbage
// collector erases the old ones.
//
// The span never becomes narrower than t: Kind NoSpace when the writable disks are too few, or in too few domains.
// Conflict when the span or its file has changed meanwhile, Corrupt or Unavailable when it can't be read.
func (c *Client) RewriteWith(ctx context.Context, b *client.BlockSpan, t client.SpanTarget, o RewriteOptions) error {
	err := c.reencode(ctx, b, t.Layout, func(s *blockswap.Swap) {
		s.Scratch.Class, s.Scratch.ByDefault, s.Avoid = uint32(t.Class), t.ByDefault, o.Avoid
		s.Accept = func(blocks []*wire.Certificate) error {
			err := c.checkSpread(blocks, o.PerDomain)
			if err == nil && o.Chosen != nil {
				disks := make([]eggs.DiskID, len(blocks))
				for i, block := range blocks {
					disks[i] = eggs.DiskID(block.Disk)
				}
				o.Chosen(disks)
			}
			return err
		}
		s.Exchange = func(scratch uint64, cookie []byte) *wire.Verb { return rewriteVerb(b, t, o, scratch, cookie) }
	})
	return rpc.Fail("Rewrite", b.File, "", err)
}

// RelabelWith records that a span satisfies the policy behind t with the blocks that it has: it is no longer narrow,
// and provisional only if t is the default. Of o it uses ReferencesEver. Kind Conflict as for RewriteWith.
func (c *Client) RelabelWith(ctx context.Context, b *client.BlockSpan, t client.SpanTarget, o RewriteOptions) error {
	_, err := c.Shard(ctx, b.File.Shard(), rewriteVerb(b, t, o, 0, nil))
	return rpc.Fail("Relabel", b.File, "", err)
}

func rewriteVerb(b *client.BlockSpan, t client.SpanTarget, o RewriteOptions, scratch uint64, cookie []byte) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_RewriteSpan{RewriteSpan: &wire.RewriteSpan{
		File: uint64(b.File), Offset: uint64(b.Offset), Scratch: scratch, Cookie: cookie, Old: b.BlockIDs(),
		ByDefault: t.ByDefault, ReferencesEver: o.ReferencesEver,
	}}}
}

// checkSpread fails if more than perDomain of the blocks are in one failure domain.
func (c *Client) checkSpread(blocks []*wire.Certificate, perDomain int) error {
	cluster := c.Connection().RPC.Map()
	counts := make(map[string]int)
	for _, b := range blocks {
		id := eggs.DiskID(b.Disk)
		d := cluster.Disk(id)
		if d == nil {
			return eggs.E("", eggs.Unavailable, fmt.Sprintf("disk %s was chosen, and is not known here", id))
		}
		if counts[d.Domain]++; counts[d.Domain] > perDomain {
			return eggs.E("", eggs.NoSpace, fmt.Sprintf("more than %d of %d blocks would be in failure domain %s, "+
				"because disks of other domains are full or failing", perDomain, len(blocks), d.Domain))
		}
	}
	return nil
}
