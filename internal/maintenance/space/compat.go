package space

import (
	"cmp"
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
	"eggsfs/wire"
)

// checkListsNameless fails with Kind Version while a node is too old to list nameless files.
func checkListsNameless(ctx context.Context, c *client.Client) error {
	ans, err := c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	if v := ans.GetFacts().GetProtocol(); err == nil && v < wire.ChargeVersion {
		return eggs.E("", eggs.Version, fmt.Sprintf("the cluster uses protocol %d, and finding shared blocks needs "+
			"%d: upgrade all nodes first", v, wire.ChargeVersion))
	}
	return err
}

// allDirs replaces dirsWithHistory before protocol 25, where only the cluster key may list those.
func allDirs(ctx context.Context, c *client.Client, add func(eggs.InodeID)) error {
	add(c.Root())
	return treewalk.Walker{Client: c, Snapshots: true, Visit: func(e treewalk.Entry) error {
		if dir := cmp.Or(e.Anchor, e.ID); dir.IsDir() {
			add(dir)
		}
		return nil
	}}.Below(ctx, c.Root(), "/")
}
