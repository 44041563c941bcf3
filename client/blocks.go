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

// CheckBlock has a disk verify every page of one block. Kind Corrupt, NotExist.
func (c *Client) CheckBlock(ctx context.Context, cert *wire.Certificate) error {
	return c.blocks.Check(ctx, cert)
}

// diskOf returns the disk that a certificate is for.
func diskOf(c *wire.Certificate) eggs.DiskID { return eggs.DiskID(c.Disk) }
