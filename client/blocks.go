package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// EraseBlock erases one block and returns the proof.
func (c *Client) EraseBlock(ctx context.Context, cert *wire.Certificate) (*wire.Proof, error) {
	return c.blocks.Erase(ctx, cert)
}

// ListBlocks lists the blocks of a disk whose ids are greater than after. It always uses TLS, since it needs no
// certificate.
func (c *Client) ListBlocks(ctx context.Context, d eggs.DiskID, after eggs.BlockID, limit int) (
	blocks []*wire.BlockInfo, end bool, err error,
) {
	return c.blocks.List(ctx, d, after, limit)
}

// BlockLabels returns those of some blocks of a disk, given by id and size, that have a label.
func (c *Client) BlockLabels(ctx context.Context, d eggs.DiskID, blocks []*wire.BlockInfo) ([]*wire.BlockInfo, error) {
	return c.blocks.Labels(ctx, d, blocks)
}

// CheckBlock has a disk verify every page of one block. Kind Corrupt, NotExist.
func (c *Client) CheckBlock(ctx context.Context, cert *wire.Certificate) error {
	return c.blocks.Check(ctx, cert)
}

// diskOf returns the disk that a certificate is for.
func diskOf(c *wire.Certificate) eggs.DiskID { return eggs.DiskID(c.Disk) }

// EraseLeaked erases those of the blocks that the shard confirms to be in none of its spans. It returns their number,
// and the error of the last one that could not be erased.
func (c *Client) EraseLeaked(ctx context.Context, s eggs.ShardID, disks, blocks []uint64) (erased int, err error) {
	var leaked *wire.LeakedBlocks
	err = c.rpc.WithLeader(ctx, s.Group(), func(leader eggs.NodeID) error {
		if leader == 0 {
			return eggs.E("", eggs.Unavailable, "the group has no leader now")
		}
		conn, err := c.rpc.Conn(ctx, leader)
		if err != nil {
			return err
		}
		leaked = &wire.LeakedBlocks{}
		q := &wire.EraseLeaked{Shard: uint32(s), Disks: disks, Blocks: blocks}
		return conn.Call(ctx, wire.MethodEraseLeaked, q, leaked) // without a timeout: the leader reads all its spans
	})
	if err != nil {
		return 0, fail("EraseLeaked", 0, "", err)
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
	return c.blocks.Probe(ctx, cert)
}
