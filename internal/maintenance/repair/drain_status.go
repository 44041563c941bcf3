package repair

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/wire"
)

// noPlaceSpans is how many spans NoPlace examines: the spans of a cluster are of few kinds.
const noPlaceSpans = 16

// NoPlace says why blocks can't leave draining disks, and what to add: their spans have blocks on all disks that could
// take one. It is empty when the spans that it looked at have a place to go to.
func NoPlace(ctx context.Context, c client.Operator, disks []eggs.DiskID) (why string, err error) {
	p := NewPlacement(c.Routes())
	var worst *client.BlockSpan
	missing, seen := 0, 0
	for i := range eggs.Shards {
		for _, d := range disks {
			if seen >= noPlaceSpans {
				break
			}
			s, err := spanOn(ctx, c, onDisk{eggs.ShardID(i), d})
			if err != nil {
				return "", err
			}
			if s == nil {
				continue
			}
			seen++
			if n := p.missing(s, disks); n > missing {
				worst, missing = s, n
			}
		}
	}
	if worst == nil {
		return "", nil
	}
	add := "add a disk"
	if missing > 1 {
		add = fmt.Sprintf("add %d disks", missing)
	}
	return fmt.Sprintf("no other disk can take their blocks: a span of %s needs %d disks with %d bytes free each, "+
		"and only %d such disks remain; %s", worst.Parity, worst.Parity.Blocks(), worst.BlockSize(),
		worst.Parity.Blocks()-missing, add), nil
}

// LayoutsOn returns the layouts of a sample of the spans on disks: one span of each shard, and so of most directories
// that have a policy of their own.
func LayoutsOn(ctx context.Context, c client.Operator, disks []eggs.DiskID) ([]eggs.Parity, error) {
	const concurrent = 16 // shards
	layouts := make([]eggs.Parity, eggs.Shards)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrent)
	for i := range layouts {
		g.Go(bug.Task(ctx, func() error {
			for _, d := range disks {
				if s, err := spanOn(ctx, c, onDisk{eggs.ShardID(i), d}); err != nil {
					return err
				} else if s != nil {
					layouts[i] = s.Parity
					break
				}
			}
			return nil
		}))
	}
	err := g.Wait()
	var distinct []eggs.Parity
	for _, k := range layouts {
		if !k.Inline() && !slices.Contains(distinct, k) {
			distinct = append(distinct, k)
		}
	}
	return distinct, err
}

// missing returns how many blocks of a span on leaving disks have no other disk to go to.
func (p *Placement) missing(s *client.BlockSpan, leaving []eggs.DiskID) int {
	n := 0
	for _, b := range s.Blocks {
		if slices.Contains(leaving, eggs.DiskID(b.Disk)) {
			n++
		}
	}
	for _, d := range p.open {
		if !slices.Contains(leaving, eggs.DiskID(d.Id)) && p.takes(d, s) && spare(d) >= uint64(s.BlockSize()) {
			n--
		}
	}
	return n
}

// spanOn returns a span of a shard that has a block on a disk, nil when it finds none.
func spanOn(ctx context.Context, c client.Operator, on onDisk) (*client.BlockSpan, error) {
	got, err := on.page(ctx, c, 0, 4)
	if err != nil {
		return nil, err
	}
	for _, id := range got.GetFiles() {
		spans, _, err := c.BlockSpans(ctx, eggs.InodeID(id), 0)
		if fileGone(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, s := range spans {
			if slices.ContainsFunc(s.Blocks, func(b *wire.Certificate) bool { return eggs.DiskID(b.Disk) == on.disk }) {
				return s, nil
			}
		}
	}
	return nil, nil
}

// Remaining counts the files that have blocks on draining disks, by what the drain waits for.
type Remaining struct {
	Linked  int // repair has to move their blocks
	Writing int // under construction: a span can be moved once its writer has certified it
	Expired int // deleted files and replaced blocks: the collector has to erase them
}

// RemainingOn finds out why disks still hold blocks.
func RemainingOn(ctx context.Context, c client.Operator, disks []eggs.DiskID) (r Remaining, err error) {
	var mu sync.Mutex
	err = eachShardOn(ctx, c, disks, func(ctx context.Context, files []eggs.InodeID) error {
		some, err := remainingOf(ctx, c, files)
		mu.Lock()
		defer mu.Unlock()
		r = Remaining{r.Linked + some.Linked, r.Writing + some.Writing, r.Expired + some.Expired}
		return err
	})
	return r, err
}

// HasOnlyGarbage reports whether all files on a disk are known to be expired. It stops at the first other one.
func HasOnlyGarbage(ctx context.Context, c client.Operator, disk eggs.DiskID) bool {
	only := true
	for s := 0; s < eggs.Shards && only; s++ {
		err := onDisk{eggs.ShardID(s), disk}.eachPage(ctx, c, func(got *wire.DiskFiles) bool {
			files := make([]eggs.InodeID, len(got.Files))
			for i, id := range got.Files {
				files[i] = eggs.InodeID(id)
			}
			r, err := remainingOf(ctx, c, files)
			only = err == nil && r.Expired == len(files)
			return only
		})
		only = only && err == nil
	}
	return only
}

// remainingOf classifies the sorted files of a shard.
func remainingOf(ctx context.Context, c client.Operator, files []eggs.InodeID) (r Remaining, _ error) {
	expired := make(map[eggs.InodeID]bool) // of transient files
	for after, end := files[0]-1, false; !end && after < files[len(files)-1]; {
		some, _, last, err := c.ListTransient(ctx, files[0].Shard(), after, page, false)
		if err != nil {
			return r, err
		}
		for _, f := range some {
			after, expired[f.ID] = f.ID, f.Expired
		}
		end = last
	}
	for _, id := range files {
		switch isExpired, transient := expired[id]; {
		case !transient:
			r.Linked++
		case isExpired:
			r.Expired++
		default:
			r.Writing++
		}
	}
	return r, nil
}
