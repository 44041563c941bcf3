package blocks

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// EraseBlock erases one block and returns the proof.
func (c *Client) EraseBlock(ctx context.Context, cert *wire.Certificate) (*wire.Proof, error) {
	return c.Connection().Blocks.Erase(ctx, cert)
}

// ListBlocks lists the blocks of a disk whose ids are greater than after. It always uses TLS, since it needs no
// certificate.
func (c *Client) ListBlocks(ctx context.Context, d eggs.DiskID, after eggs.BlockID, limit int) (
	blocks []*wire.BlockInfo, end bool, err error,
) {
	return c.Connection().Blocks.List(ctx, d, after, limit)
}

// BlockLabels returns those of some blocks of a disk, given by id and size, that have a label.
func (c *Client) BlockLabels(ctx context.Context, d eggs.DiskID, blocks []*wire.BlockInfo) ([]*wire.BlockInfo, error) {
	return c.Connection().Blocks.Labels(ctx, d, blocks)
}

// EraseLeaked erases those of the blocks that the shard confirms to be in none of its spans. It returns their number,
// and the error of the last one that could not be erased.
func (c *Client) EraseLeaked(ctx context.Context, s eggs.ShardID, disks, blocks []uint64) (erased int, err error) {
	var leaked *wire.LeakedBlocks
	err = c.Connection().RPC.WithLeader(ctx, s.Group(), func(leader eggs.NodeID) error {
		if leader == 0 {
			return eggs.E("", eggs.Unavailable, "the group has no leader now")
		}
		conn, err := c.Connection().RPC.Conn(ctx, leader)
		if err != nil {
			return err
		}
		leaked = &wire.LeakedBlocks{}
		q := &wire.EraseLeaked{Shard: uint32(s), Disks: disks, Blocks: blocks}
		return conn.Call(ctx, wire.MethodEraseLeaked, q, leaked) // without a timeout: the leader reads all its spans
	})
	if err != nil {
		return 0, rpc.Fail("EraseLeaked", 0, "", err)
	}
	for _, cert := range leaked.Erase {
		if _, e := c.EraseBlock(ctx, cert); e != nil {
			err = e
			continue
		}
		erased++
	}
	return erased, err
}

// ProbeBlock reads the last page of a block. Kinds: NotExist and Corrupt if the block is bad.
func (c *Client) ProbeBlock(ctx context.Context, cert *wire.Certificate) error {
	return c.Connection().Blocks.Probe(ctx, cert)
}
