package client

import (
	"context"
	"strings"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// IsReplica reports whether an error says that a change was refused because its volume is the replica of a mirror.
func IsReplica(err error) bool {
	return eggs.KindOf(err) == eggs.ReadOnly && strings.Contains(err.Error(), wire.IsReplica)
}

// CheckWritable fails with Kind ReadOnly if a directory is in the replica of a mirror. It uses the cache of policies,
// so for PolicyKeep after a volume has become a replica, only the change itself may be refused.
func (c *Client) CheckWritable(ctx context.Context, dir eggs.InodeID) error {
	_, err := c.writable(ctx, dir)
	return fail("CheckWritable", 0, "", err)
}

// writable is effective for a caller that will change something in the directory.
func (c *Client) writable(ctx context.Context, dir eggs.InodeID) (effective, error) {
	f, err := c.effective(ctx, dir)
	if err != nil || !f.replica || mirrorToken(ctx) != 0 {
		return f, err
	}
	root, err := c.direct.stat(ctx, f.volume) // it may have been promoted a moment ago
	if err == nil && root.Replica {
		err = eggs.E("", eggs.ReadOnly, wire.IsReplica)
	}
	return f, err
}
