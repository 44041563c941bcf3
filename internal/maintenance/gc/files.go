package gc

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// A file of up to smallFile bytes is taken for one whose bytes live in its shard, which is so unless a policy says
// otherwise. Such files need no disk, so one request removes smallBatch of them.
const (
	smallBatch = 32
	smallFile  = 16 << 10
)

// listTransient returns a page of the transient files that are due, and of the ended links.
func (g *Collector) listTransient(ctx context.Context, shard eggs.ShardID, after uint64) (*wire.TransientFiles, error) {
	ans, err := g.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(shard),
		Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{
			After: after, Limit: page, Due: true, DueBefore: int64(g.cfg.Clock()),
		}},
	})
	return ans.GetListTransient(), err
}

// transients destroys the files of a shard that are past their deadline. It returns the first page of the shard's ended
// links, which come in the same answer. Files that do not fill a batch stay in due, for the caller to destroy.
func (g *Collector) transients(
	ctx context.Context, shard eggs.ShardID, due *dueFiles, t *tally,
) (ended []*wire.EndedLink, _ error) {
	for after, endLeases := uint64(0), true; ; endLeases = false {
		got, err := g.listTransient(ctx, shard, after)
		if err != nil {
			return ended, err
		}
		if after == 0 {
			ended = got.GetEndedLinks()
		}
		if leases := got.GetBlockLeases(); endLeases && len(leases) > 0 {
			for _, id := range leases {
				_, err := g.change(ctx, shard, endBlockLease(id))
				t.check(err)
			}
			continue // their blocks are in transient files now
		}
		if g.discardLapsed(ctx, got.GetLapsed(), t) {
			continue // they are due now
		}
		t.check(g.archiveAbandoned(ctx, shard, got.GetAbandoned()))
		t.check(g.archiveIdle(ctx, got))
		g.settleDeferred(ctx, shard, got.GetDeferredDisks(), t)
		var small, large []eggs.InodeID
		for _, f := range got.GetFiles() {
			after = f.Id
			id := eggs.InodeID(f.Id)
			switch {
			case g.left.Pauses(id):
			case f.Size <= smallFile:
				small = append(small, id)
			default:
				large = append(large, id)
			}
		}
		large = append(large, g.removeSmall(ctx, shard, small, t)...)
		if len(large) > 0 {
			due.add(large)
			large = due.take(g.batchSize())
		}
		if err := g.destroyAll(ctx, large, t); err != nil || got.GetEnd() || len(got.GetFiles()) == 0 {
			return ended, err
		}
	}
}

// removeSmall removes small files, many with one request. When a request fails, it returns the files of that request,
// to be destroyed one by one.
func (g *Collector) removeSmall(
	ctx context.Context, shard eggs.ShardID, ids []eggs.InodeID, t *tally,
) (others []eggs.InodeID) {
	for part := range slices.Chunk(ids, smallBatch) {
		var verbs []*wire.Verb
		for _, id := range part {
			verbs = append(verbs, condemn(id), removeFile(id))
		}
		if _, err := g.change(ctx, shard, verbs...); err != nil {
			others = append(others, part...)
			continue
		}
		t.add(func(r *Report) { r.Files += len(part) })
	}
	return others
}

func condemn(id eggs.InodeID) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_CondemnSpan{CondemnSpan: &wire.CondemnSpan{File: uint64(id)}}}
}

func endBlockLease(id uint64) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_EndBlockLease{EndBlockLease: &wire.EndBlockLease{Lease: id}}}
}

func removeFile(id eggs.InodeID) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_RemoveFile{RemoveFile: &wire.RemoveFile{File: uint64(id)}}}
}

// CollectFiles destroys the due files of a shard ahead of Run's next round, which reports any failure.
func (g *Collector) CollectFiles(ctx context.Context, shard eggs.ShardID) {
	if g.cfg.Leads(shard) {
		_ = bug.Contain(ctx, func() error {
			var due dueFiles
			_, _ = g.transients(ctx, shard, &due, &g.ahead)
			return g.destroyAll(ctx, due.take(1), &g.ahead)
		})
	}
}

// CollectTransient destroys one file that has no name and is past its deadline. Kind Conflict when it is not.
func (g *Collector) CollectTransient(ctx context.Context, id eggs.InodeID) (Report, error) {
	var t tally
	err := g.destroy(ctx, []eggs.InodeID{id}, &t)[0].err
	r := t.report()
	if err != nil {
		return r, &eggs.Error{Op: "gc.CollectTransient", Inode: id, Err: err}
	}
	return r, nil
}
