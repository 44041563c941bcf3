package space

import (
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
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
