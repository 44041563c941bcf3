package repair

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// candidate is what a shard's indexes say about a file. They don't say which of its spans are affected.
type candidate struct {
	file           eggs.InodeID
	dead, draining []uint64 // disks on which it has blocks; see clusterfacts.Leaving
	damaged        bool
}

// mayHave reports whether the file can have spans of a pass.
func (c candidate) mayHave(p pass) bool {
	switch {
	case p == drain:
		return len(c.draining) > 0
	case p.byParity():
		return c.damaged || len(c.dead) > 0
	}
	return c.damaged || len(c.dead) > 1
}

// countedBy returns the pass that must be due for the file to count as queued.
func (c candidate) countedBy() pass {
	if len(c.draining) > 0 {
		return drain
	}
	return noParityLeft
}

// filter returns the arguments of spansOn for a pass.
func (c candidate) filter(p pass) (disks []uint64, least uint32) {
	switch {
	case p == drain:
		return c.draining, 1
	case c.damaged: // its shard may not have marked the blocks
		return nil, 0
	case p.byParity():
		return c.dead, 1
	}
	return c.dead, 2
}

// index is a cursor in a sorted list of files: those on a disk, or those with damaged blocks.
type index struct {
	disk  eggs.DiskID
	why   clusterfacts.Leaving // of the disk; Stays in an index of damaged files
	fetch func(after uint64) (files []uint64, end bool, err error)
	files []uint64 // fetched, and not merged yet
	after uint64
	end   bool
}

// indexes returns the indexes of a shard that a pass reads.
func (r *round) indexes(ctx context.Context, p pass, shard eggs.ShardID) []*index {
	sc := r.sched
	confirmed := &index{end: true}
	for _, id := range sc.reports.list(true) {
		if id.Shard() == shard {
			confirmed.files = append(confirmed.files, uint64(id))
		}
	}
	all := []*index{confirmed}
	if p == newDamage {
		return all
	}
	if sc.shards.Risks(shard)&safety.HasDamage != 0 {
		all = append(all, &index{fetch: func(after uint64) ([]uint64, bool, error) {
			got, err := unsafePage(ctx, sc.c, shard, wire.ListUnsafe_DAMAGED, after)
			return got.GetIds(), got.GetEnd(), err
		}})
	}
	if sc.waiting.pauses(shard) {
		r.postpone(p, shard)
		return all
	}
	r.recount(p, shard)
	leaving := *r.leaving.Load()
	for _, d := range slices.Sorted(maps.Keys(leaving)) {
		on := onDisk{shard, d}
		if sc.empty.Pauses(on) {
			continue
		}
		var found Left
		all = append(all, &index{disk: d, why: leaving[d], fetch: func(after uint64) ([]uint64, bool, error) {
			got, err := on.page(ctx, sc.c, after, page)
			if found.add(got); p == survey && got.GetEnd() {
				sc.onDisks.set(on, found)
			}
			switch {
			case err != nil || p != survey || after > 0:
			case len(got.GetFiles()) > 0:
				sc.empty.Forget(on)
			default:
				sc.empty.Failed(on)
			}
			return got.GetFiles(), got.GetEnd(), err
		}})
	}
	return all
}

// candidates merges the indexes of a shard, and iterates over their files by id. An error is the last element.
func (r *round) candidates(ctx context.Context, p pass, shard eggs.ShardID) iter.Seq2[candidate, error] {
	return func(yield func(candidate, error) bool) {
		for all := r.indexes(ctx, p, shard); ; {
			if err := refill(ctx, all, min(1+r.sched.window()/8, parallelCounts)); err != nil {
				yield(candidate{}, err)
				return
			}
			merged := merge(all)
			if len(merged) == 0 {
				return
			}
			for _, c := range merged {
				if !yield(c, nil) {
					return
				}
			}
		}
	}
}

// refill fetches the next page of each index that has no files left.
func refill(ctx context.Context, all []*index, parallel int) error {
	var group errgroup.Group
	group.SetLimit(parallel)
	for _, x := range all {
		if len(x.files) > 0 || x.end {
			continue
		}
		group.Go(func() error {
			err := bug.Contain(ctx, func() (err error) { x.files, x.end, err = x.fetch(x.after); return err })
			if len(x.files) == 0 {
				x.end = true
			} else {
				x.after = x.files[len(x.files)-1]
			}
			return err
		})
	}
	return group.Wait()
}

// merge removes the files up to which all indexes have been fetched, and returns them.
func merge(all []*index) (merged []candidate) {
	upTo := uint64(math.MaxUint64)
	for _, x := range all {
		if !x.end {
			upTo = min(upTo, x.after)
		}
	}
	type entry struct {
		file uint64
		in   *index
	}
	var entries []entry
	for _, x := range all {
		for ; len(x.files) > 0 && x.files[0] <= upTo; x.files = x.files[1:] {
			entries = append(entries, entry{x.files[0], x})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.file, b.file) })
	for i, e := range entries {
		if i == 0 || e.file != entries[i-1].file {
			merged = append(merged, candidate{file: eggs.InodeID(e.file)})
		}
		switch c := &merged[len(merged)-1]; e.in.why {
		case clusterfacts.Absent, clusterfacts.Retired:
			c.dead = append(c.dead, uint64(e.in.disk))
		case clusterfacts.Draining:
			c.draining = append(c.draining, uint64(e.in.disk))
		default:
			c.damaged = true
		}
	}
	return merged
}
