package cdc

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// The parent map keeps a directory that its shard has removed, until a transaction forgets it. See "Removed
// directories" in doc.go.

// dirsPerRequest bounds the directories that one transaction forgets, and that one query asks for: 8 KiB of ids.
const dirsPerRequest = 1024

// forgetRemoved takes directories off their shard's list. finishParent drops them.
func (s *steps) forgetRemoved(op *wire.ForgetRemoved) (*wire.CdcReply, bool) {
	r, no, ok := s.do(stageFirst, op.Dir, &wire.Verb{Verb: &wire.Verb_TakeRemoved{
		TakeRemoved: &wire.TakeRemoved{Limit: dirsPerRequest},
	}})
	return &wire.CdcReply{Error: no, Forgotten: r.GetRemovedDirs()}, ok
}

func inOneShard(a, b uint64) bool {
	return a != 0 && b != 0 && eggs.InodeID(a).Shard() == eggs.InodeID(b).Shard()
}

// mayForget reports whether an unfinished transaction may drop a directory from the parent map.
func (m *Machine) mayForget(dir uint64) bool {
	return m.anyUnfinished(func(r *wire.CdcRequest) bool { return inOneShard(dir, r.GetForgetRemoved().GetDir()) })
}

// checkForget refuses to forget a shard's directories while one of them may be restored. The answer is not Busy, which
// the caller would repeat for as long as a tree is restored.
func (a *applier) checkForget(op *wire.ForgetRemoved) *wire.Error {
	restores := func(r *wire.CdcRequest) bool { return inOneShard(op.Dir, r.GetResurrectDirectory().GetTarget()) }
	if a.m.anyUnfinished(restores) {
		return refusal("cdc.ForgetRemoved", eggs.Conflict, op.Dir, "", "a directory of the shard is being restored")
	}
	return nil
}

// isRemovedRoot reports whether the shard of a snapshot's root had removed it in the epoch that this entry commits.
func (a *applier) isRemovedRoot(dir uint64) bool {
	_, found := slices.BinarySearch(a.removedRoots, dir)
	return found
}

// dueRoots returns the directories of which the open epoch may get snapshots, apart from the root of the cluster.
func (c *CDC) dueRoots(requests []*wire.CdcRequest) (roots []uint64) {
	for _, r := range requests {
		roots = append(roots, r.GetMakeSnapshot().GetRoot())
	}
	view := c.group.Local()
	defer view.Close()
	opened := eggs.Time(loadState(view).Snapshots.GetOpened())
	isDue := func(p *wire.ScheduledPeriod) bool { return retention.Due(p) <= opened }
	for _, s := range c.machine.Catalog().Schedules {
		if slices.ContainsFunc(s.Periods, isDue) && known(view, s.Root) {
			roots = append(roots, s.Root)
		}
	}
	return slices.DeleteFunc(roots, func(dir uint64) bool { return dir == uint64(eggs.Root) })
}

// removedOf asks the shards which of some directories are removed, and returns those in order.
func (e *engine) removedOf(ctx context.Context, dirs []uint64) ([]uint64, error) {
	if e.c.query == nil {
		return nil, nil
	}
	var asked, removed [eggs.Shards][]uint64
	for _, dir := range dirs {
		shard := eggs.InodeID(dir).Shard()
		asked[shard] = append(asked[shard], dir)
	}
	var all errgroup.Group
	for shard, ids := range asked {
		all.Go(func() error {
			for some := range slices.Chunk(ids, dirsPerRequest) {
				e.backoff(epochTurns+uint64(shard), 0)
				stat := &wire.Stat{Ids: some, Presences: true} // which recalls no lease
				ans, err := e.c.query(ctx, &wire.ShardQuery{
					Shard: uint32(shard), Query: &wire.ShardQuery_Stat{Stat: stat},
				})
				if err != nil {
					return err
				}
				for i, a := range ans.GetStat().GetAttrs() {
					if a.GetOwner() == 0 {
						removed[shard] = append(removed[shard], some[i])
					}
				}
			}
			return nil
		})
	}
	err := all.Wait()
	return slices.Sorted(slices.Values(slices.Concat(removed[:]...))), err
}
