package node

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/node/web"
)

// Usage returns how much is in the file system. With Left it implements web.Surveyor.
func (r reporter) Usage(ctx context.Context) (eggs.Usage, error) {
	a, err := r.n.client.Stat(ctx, eggs.Root)
	return a.Usage, err
}

// Left counts what the shards still have on retired disks.
func (r reporter) Left(ctx context.Context, retired []eggs.DiskID) (map[eggs.DiskID]web.Left, error) {
	left, err := repair.LeftOn(ctx, r.n.client, retired)
	out := make(map[eggs.DiskID]web.Left, len(left))
	for d, l := range left {
		out[d] = web.Left(l)
	}
	return out, err
}
