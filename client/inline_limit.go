package client

import (
	"slices"

	"eggsfs/eggs"
)

// lowSpaceInline is the inline limit of a shard that is low on space, in bytes. The records of blocks take as much.
const lowSpaceInline = 256

// inlineLimit returns up to which size content is stored in a shard. While that is low on space and the disks are not,
// small files go to blocks: otherwise they would fill it, and no file of any size could be written.
func (c *Client) inlineLimit(p eggs.Policies, shard eggs.ShardID) uint32 {
	limit, routes := p.Inline.MaxSize, c.rpc.Map().Routes
	if limit > lowSpaceInline && slices.Contains(routes.LowSpace, byte(shard)) && len(routes.Disks) > 0 &&
		c.checkDisks(p, int64(limit)) == nil {
		return lowSpaceInline
	}
	return limit
}
