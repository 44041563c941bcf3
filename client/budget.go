package client

import (
	"cmp"
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/errkind"
	"eggsfs/wire"
)

// Budgets uses no cache, since leases cover neither the usage nor what was erased. Writers never call it.
func (c *Client) Budgets(ctx context.Context, dir eggs.InodeID) (all []history.Budget, _ error) {
	for depth := 0; dir != 0 && depth < policyDepth; depth++ {
		a, err := c.freshAttr(ctx, dir)
		if eggs.KindOf(err) == eggs.NotExist { // write-behind has yet to create it, or it was collected
			pending, err := c.Stat(ctx, dir)
			if err != nil {
				return all, errkind.IgnoreNotExist(err)
			}
			dir = pending.Owner
			continue
		}
		if err != nil {
			return nil, err
		}
		if limit := a.Policies.GetHistory().GetMaxBytes(); limit != 0 || a.ErasedUntil != 0 {
			all = append(all, history.Budget{
				Dir: dir, MaxBytes: int64(limit), Retained: int64(a.Usage.GetRetained()),
				ErasedUntil: eggs.Time(a.ErasedUntil),
			})
		}
		if isVolume := a.Volume == a.Id; isVolume {
			break
		}
		dir = eggs.InodeID(cmp.Or(a.Owner, a.LastOwner))
	}
	return all, nil
}

// freshAttr returns the attributes that an inode's shard has now.
func (c *Client) freshAttr(ctx context.Context, id eggs.InodeID) (*wire.Attr, error) {
	answer, err := c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id.Shard()), Query: &wire.ShardQuery_Stat{Stat: &wire.Stat{Ids: []uint64{uint64(id)}}},
	})
	if err != nil {
		return nil, fail("Stat", id, "", err)
	}
	found := answer.GetStat().GetAttrs()
	if len(found) == 0 || found[0].GetId() == 0 {
		return nil, fail("Stat", id, "", eggs.NotExist)
	}
	return found[0], nil
}

// FreshStat is Stat without the cache, whose leases do not cover a directory's usage.
func (c *Client) FreshStat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	a, err := c.freshAttr(ctx, id)
	return attrOf(a), err
}
