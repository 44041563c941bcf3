package client

import (
	"slices"

	"eggsfs/eggs"
)

// lowSpaceInline is the inline limit of a shard that is low on space, in bytes. The records of blocks take as much.
const lowSpaceInline = 256

// inlineLimit returns up to which size content is stored in a shard. While that is low on space, small files go to
// blocks: otherwise they would fill it, and no file of any size could be written. That needs disks for all blocks now.
func (c *Client) inlineLimit(p eggs.Policies, shard eggs.ShardID) uint32 {
	limit, cluster := p.Inline.MaxSize, c.rpc.Map()
	if limit <= lowSpaceInline || !slices.Contains(cluster.Routes.LowSpace, byte(shard)) {
		return limit
	}
	class, usable := spanClass(p, int64(limit)), 0
	for _, d := range cluster.Routes.Disks {
		inClass := class.Class == eggs.ClassAny || uint8(d.Class) == class.Class
		if inClass && d.Writable && d.Free >= minWriteSpan && cluster.Reachable(eggs.DiskID(d.Id)) {
			if usable++; usable >= class.Parity.Blocks() {
				return lowSpaceInline
			}
		}
	}
	return limit
}
