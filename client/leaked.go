package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// EraseLeaked erases those of the blocks that a shard confirms to be in none of its spans. It returns how many; the
// error is that of the last one that could not be erased.
func (c *Client) EraseLeaked(ctx context.Context, s eggs.ShardID, disks, blocks []uint64) (erased int, err error) {
	msg, err := c.rpc.Query(ctx, s.Group(), wire.MethodEraseLeaked,
		&wire.EraseLeaked{Shard: uint32(s), Disks: disks, Blocks: blocks},
		func() wire.Message { return &wire.LeakedBlocks{} }, func(wire.Message) *wire.Error { return nil })
	if err != nil {
		return 0, fail("EraseLeaked", 0, "", err)
	}
	for _, cert := range msg.(*wire.LeakedBlocks).Erase {
		if _, e := c.EraseBlock(ctx, cert); e != nil {
			err = e
			continue
		}
		erased++
	}
	return erased, err
}
