package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/verbs"
	"eggsfs/wire"
)

// A rename advances the file's ctime. The shard that creates the new name does that in the same commit, unless the file
// is in another shard or has hard links. The client then sends a second request.

// commitRename commits a rename within one directory.
func (c *Client) commitRename(ctx context.Context, v *wire.Rename) error {
	reply, err := c.Shard(ctx, eggs.InodeID(v.Dir).Shard(), renameVerb(v))
	if err != nil {
		return err
	}
	for _, id := range reply.Results[0].GetRenamed().GetUntouched() {
		if err := c.touchRenamed(ctx, eggs.InodeID(id), v.Dir); err != nil {
			return err
		}
	}
	return nil
}

// touchedByRename reports whether the shard of a directory sets the ctime of a file that gets a name there.
func touchedByRename(dir, file eggs.InodeID, isLink bool) bool {
	return file.Shard() == dir.Shard() && !isLink
}

// touchRenamed sets the ctime and the directory of a file that has been renamed. An error is of Kind Indeterminate,
// since the caller must not take it for a refusal of the rename.
func (c *Client) touchRenamed(ctx context.Context, id eggs.InodeID, dir uint64) error {
	err := c.onVersion(ctx, id, func(id eggs.InodeID) error {
		return c.apply(ctx, id, setAttrVerb(&wire.SetAttr{Id: uint64(id), Set: verbs.SetCtime, MovedTo: dir}))
	})
	if err == nil {
		return nil
	}
	if a, gone := c.direct.stat(ctx, id); a.Transient || eggs.KindOf(gone) == eggs.NotExist {
		return nil // it has been removed and collected since
	}
	return indeterminate(err)
}
