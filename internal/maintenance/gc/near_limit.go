package gc

import (
	"context"
	"sync"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// nearLimits has the directories that were near their limit stored or their quota when their shards were last listed.
type nearLimits struct {
	mu      sync.Mutex
	byShard [eggs.Shards]nearInShard
}

type nearInShard struct {
	stored []*wire.StoredUsage
	quotas *wire.QuotaSummary
}

// note takes the answer to a listing. Only some listings have those directories, among the ones above their budget.
func (n *nearLimits) note(shard eggs.ShardID, list *wire.ListDirs, answer *wire.Dirs) {
	if !list.Due || list.After != 0 || list.LeftBefore != 0 || len(list.Volumes) > 0 {
		return
	}
	var near []*wire.StoredUsage
	for _, a := range answer.GetNearLimit() {
		limit := a.Policies.GetStored().GetMaxBytes()
		if a.Volume != a.Id && wire.IsNearLimit(a.Stored, limit) {
			near = append(near, &wire.StoredUsage{
				Dir: a.Id, Stored: a.Stored, MaxStored: limit, Retained: a.Usage.GetRetained(),
			})
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.byShard[shard] = nearInShard{near, answer.GetNearQuota()}
}

// watchPaused lists the watched shards that no round takes. After a restore, that lasts for a week.
func (g *Collector) watchPaused(ctx context.Context) {
	paused := func(shard eggs.ShardID) bool { return g.cfg.Watches(shard) && !g.cfg.Leads(shard) }
	g.eachShard(ctx, paused, func(shard eggs.ShardID) {
		list := &wire.ListDirs{Limit: 1, Due: true}
		q := &wire.ShardQuery{Shard: uint32(shard), Query: &wire.ShardQuery_ListDirs{ListDirs: list}}
		if answer, err := g.c.Query(ctx, q); err == nil { // otherwise the last list stays until the next round
			g.nearLimits.note(shard, list, answer.GetListDirs())
		}
	})
}

// NearLimits returns the directories that have used nine tenths of their limit stored, and those that have of their
// quota, as of the last round. It omits volumes, and the shards that this node does not lead now.
func (g *Collector) NearLimits() (stored []*wire.StoredUsage, quotas *wire.QuotaSummary) {
	n := &g.nearLimits
	n.mu.Lock()
	defer n.mu.Unlock()
	quotas = &wire.QuotaSummary{}
	for shard, near := range n.byShard {
		if len(near.stored) == 0 && near.quotas == nil {
			continue
		}
		if !g.cfg.Watches(eggs.ShardID(shard)) {
			n.byShard[shard] = nearInShard{} // it would be out of date when the leadership returns
			continue
		}
		stored = append(stored, near.stored...)
		quotas.Add(near.quotas.GetCount(), near.quotas.GetFullest()...)
	}
	return stored, quotas
}
