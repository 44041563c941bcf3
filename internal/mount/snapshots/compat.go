package snapshots

import (
	"context"

	"eggsfs/eggs"
)

// supported reports whether the cluster can have named snapshots. Before protocol 16 .snapshot has only past times.
func (f *Finder) supported(ctx context.Context) (bool, error) {
	err := f.config.Client.CheckSnapshots(ctx)
	if eggs.KindOf(err) == eggs.Version {
		return false, nil
	}
	return err == nil, err
}
