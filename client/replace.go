package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Replace renames a file within its directory, provided that the name to still refers to the file old. The shard checks
// and renames in one step: Kind Conflict if to refers to another file or to none, NotExist if from does not exist.
// Clusters before protocol version 4 ignore the condition.
func (c *Client) Replace(ctx context.Context, dir eggs.InodeID, from, to string, old eggs.InodeID) error {
	err := eggs.CheckName(from)
	if err == nil {
		err = eggs.CheckName(to)
	}
	if err == nil {
		_, err = c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_Rename{
			Rename: &wire.Rename{Dir: uint64(dir), From: from, To: to, Replaces: uint64(old)},
		}})
	}
	return failIn("Replace", dir, from, err)
}
