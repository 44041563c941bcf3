package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// SnapshotPoll lets a program validate what it has cached about named snapshots.
type SnapshotPoll struct {
	Epoch    uint64 // of the snapshot that has the root and the name; 0: none has
	Version  uint64 // changes whenever any snapshot is created or removed, and at some other times
	Removals uint64 // how many snapshots of the cluster have ever been removed
}

// PollSnapshot asks the coordinator for one snapshot, with one small request.
func (c *Client) PollSnapshot(ctx context.Context, root eggs.InodeID, name string) (SnapshotPoll, error) {
	if err := eggs.CheckSnapshotName(name); err != nil {
		return SnapshotPoll{}, fail("PollSnapshot", root, "", err)
	}
	catalog, err := c.catalog(ctx, &wire.ListNamedSnapshots{Roots: []uint64{uint64(root)}, Name: name})
	if err != nil {
		return SnapshotPoll{}, fail("PollSnapshot", root, name, err)
	}
	p := SnapshotPoll{Version: catalog.Version, Removals: catalog.Removals}
	if len(catalog.Snapshots) > 0 {
		p.Epoch = catalog.Snapshots[0].Epoch
	}
	return p, nil
}
