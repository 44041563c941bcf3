package repair

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
)

const (
	parallelCounts = 16 // shards asked at a time what they have on disks
	noPlaceSpans   = 16 // spans that NoPlace looks at: the spans of a cluster are of few kinds
)

// Left is what is left on a disk.
type Left struct {
	Files, Blocks uint64
}

// LeftOn counts what the shards have on disks. Files under construction and deleted ones count, too. With an error it
// returns what could be counted.
func LeftOn(ctx context.Context, c client.Operator, disks []eggs.DiskID) (map[eggs.DiskID]Left, error) {
	var mu sync.Mutex
	out := make(map[eggs.DiskID]Left)
	var group errgroup.Group
	group.SetLimit(parallelCounts)
	for s := range eggs.Shards {
		group.Go(func() (failed error) {
			for _, d := range disks {
				n, err := leftOf(ctx, c, onDisk{eggs.ShardID(s), d})
				if err != nil {
					failed = err
				}
				mu.Lock()
				out[d] = Left{out[d].Files + n.Files, out[d].Blocks + n.Blocks}
				mu.Unlock()
			}
			return failed
		})
	}
	err := group.Wait()
	return out, err
}

func leftOf(ctx context.Context, c client.Operator, on onDisk) (n Left, err error) {
	for after := uint64(0); ; {
		got, err := filesOn(ctx, c, on, after, 0)
		if err != nil {
			return n, err
		}
		for i, id := range got.GetFiles() {
			after = id
			n.Files++
			n.Blocks += uint64(got.Blocks[i])
		}
		if got.GetEnd() || len(got.GetFiles()) == 0 {
			return n, nil
		}
	}
}

// NoPlace says why blocks can't leave draining disks, and what to add: their spans have blocks on all disks that could
// take one. It is empty when the spans that it looked at have a place to go to.
func NoPlace(ctx context.Context, c client.Operator, disks []eggs.DiskID) (why string, err error) {
	p := NewPlacement(c.Routes())
	leaving := make(map[eggs.DiskID]bool)
	for _, d := range disks {
		leaving[d] = true
	}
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
			if n := p.missing(s, leaving); n > missing {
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

// missing returns how many blocks of a span on leaving disks have no other disk to go to.
func (p *Placement) missing(s *client.BlockSpan, leaving map[eggs.DiskID]bool) int {
	n := 0
	for _, b := range s.Blocks {
		if leaving[eggs.DiskID(b.Disk)] {
			n++
		}
	}
	for _, d := range p.open {
		if !leaving[eggs.DiskID(d.Id)] && p.takes(d, s) {
			n--
		}
	}
	return n
}

// spanOn returns a span of a shard that has a block on a disk, nil when it finds none.
func spanOn(ctx context.Context, c client.Operator, on onDisk) (*client.BlockSpan, error) {
	got, err := filesOn(ctx, c, on, 0, 4)
	if err != nil {
		return nil, err
	}
	for _, id := range got.GetFiles() {
		spans, _, err := c.BlockSpans(ctx, eggs.InodeID(id), 0)
		if k := eggs.KindOf(err); k == eggs.NotExist || k == eggs.Permission {
			continue // gone, or under construction
		}
		if err != nil {
			return nil, err
		}
		for _, s := range spans {
			for _, b := range s.Blocks {
				if eggs.DiskID(b.Disk) == on.disk {
					return s, nil
				}
			}
		}
	}
	return nil, nil
}
