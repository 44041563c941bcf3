package gc

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// destruction is the state of a transient file that is being destroyed, from its last span to its inode.
type destruction struct {
	file    eggs.InodeID
	span    *wire.SpanCondemned // nil before the first request
	erases  []blockErase        // of that span
	removed bool
	err     error // why the file is left
}

// batchSize returns how many files are destroyed in lockstep. A hard disk needs many erases at once to share its syncs.
// Without one, no file should wait for another.
func (g *Collector) batchSize() int {
	if slices.ContainsFunc(g.c.Routes().GetDisks(), placement.Spinning) {
		return page
	}
	return 1
}

// dueFiles gathers files for destroyAll across shards, since one shard may have too few for a batch.
type dueFiles struct {
	mu  sync.Mutex
	ids []eggs.InodeID
}

func (d *dueFiles) add(ids []eggs.InodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ids = append(d.ids, ids...)
}

// take removes and returns all files, if there are at least so many.
func (d *dueFiles) take(least int) (ids []eggs.InodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.ids) >= least {
		ids, d.ids = d.ids, nil
	}
	return ids
}

// destroyAll destroys files, some at a time. It notes those that it has to leave in t, and fails only when ctx ends.
func (g *Collector) destroyAll(ctx context.Context, ids []eggs.InodeID, t *tally) error {
	if len(ids) == 0 {
		return ctx.Err()
	}
	var group errgroup.Group
	group.SetLimit(parallelBatches)
	for part := range slices.Chunk(ids, g.batchSize()) {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			t.check(bug.Contain(ctx, func() error {
				for _, d := range g.destroy(ctx, part, t) {
					g.noteResult(d, t)
				}
				return nil
			}))
			return nil
		})
	}
	group.Wait()
	return ctx.Err()
}

func (g *Collector) noteResult(d *destruction, t *tally) {
	if d.err == nil {
		g.left.Forget(d.file)
	}
	t.check(d.err)
}

// destroy destroys a batch of files in lockstep: it condemns a span of each, erases all their blocks, and repeats.
func (g *Collector) destroy(ctx context.Context, ids []eggs.InodeID, t *tally) []*destruction {
	all := make([]*destruction, len(ids))
	for i, id := range ids {
		all[i] = &destruction{file: id}
	}
	for active := slices.Clone(all); len(active) > 0; {
		var group errgroup.Group
		group.SetLimit(parallelChanges)
		for _, d := range active {
			group.Go(func() error {
				d.err = bug.Contain(ctx, func() error { return g.advance(ctx, d, t) })
				return nil
			})
		}
		group.Wait()
		active = slices.DeleteFunc(active, func(d *destruction) bool { return d.removed || d.err != nil })
		g.eraseSpans(ctx, active, t)
	}
	return all
}

// advance sends one request. It removes the span that was erased, and condemns the next one or removes the file.
func (g *Collector) advance(ctx context.Context, d *destruction, t *tally) error {
	var verbs []*wire.Verb
	if len(d.erases) > 0 {
		proofs, deferred, err := g.proofsOf(ctx, d.erases)
		if err != nil {
			return err
		}
		remove := &wire.RemoveSpan{
			File: uint64(d.file), Offset: d.span.Offset, Proofs: proofs, DeferUnproven: deferred > 0,
		}
		verbs = append(verbs, &wire.Verb{Verb: &wire.Verb_RemoveSpan{RemoveSpan: remove}})
		t.add(func(r *Report) {
			r.Spans++
			r.Blocks += len(proofs) - deferred
			r.Deferred += deferred
		})
	}
	wasFirst := d.span != nil && d.span.Offset == 0
	if wasFirst || d.span.GetNone() {
		if _, err := g.change(ctx, d.file.Shard(), append(verbs, removeFile(d.file))...); err != nil {
			return err
		}
		d.removed = true
		t.add(func(r *Report) { r.Files++ })
		return nil
	}
	reply, err := g.change(ctx, d.file.Shard(), append(verbs, condemn(d.file))...)
	if err != nil {
		return err
	}
	d.span = reply.Results[len(reply.Results)-1].GetSpanCondemned()
	if d.span == nil {
		return eggs.E("gc.Destroy", eggs.Corrupt, "the answer does not say what to erase")
	}
	d.erases = make([]blockErase, len(d.span.Erase))
	for i, cert := range d.span.Erase {
		d.erases[i].cert = cert
	}
	return nil
}
