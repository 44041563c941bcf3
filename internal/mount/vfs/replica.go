package vfs

import (
	"context"

	"eggsfs/client"
	"eggsfs/eggs"
)

// checkNodeWritable fails with Kind ReadOnly for a file in the replica of a mirror. The cluster would refuse a change
// only when it is published, and few programs check close(2). Other errors are left to the operation itself.
func (fs *FS) checkNodeWritable(ctx context.Context, node eggs.InodeID) error {
	at, named := fs.names.get(node)
	if named {
		if err := fs.client.CheckWritable(ctx, at.dir); client.IsReplica(err) {
			return err
		}
	}
	return nil
}
