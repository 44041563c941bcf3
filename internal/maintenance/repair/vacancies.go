package repair

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// Vacancies polls disks that are being emptied. It has the shard that last had files on each, and asks that one first.
type Vacancies map[eggs.DiskID]eggs.ShardID

// Vacant reports whether all shards have answered that they have no block on a disk.
func (v Vacancies) Vacant(ctx context.Context, c client.Operator, disk eggs.DiskID) bool {
	for i := range eggs.Shards {
		shard := eggs.ShardID((int(v[disk]) + i) % eggs.Shards)
		got, err := onDisk{shard, disk}.page(ctx, c, 0, 1)
		if err != nil || len(got.GetFiles()) > 0 {
			v[disk] = shard
			return false
		}
	}
	delete(v, disk)
	return true
}
