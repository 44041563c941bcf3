package repair

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

const (
	// exactLeft is how many files LeftOn lists before it relies on the schedulers: a few milliseconds of the nodes.
	exactLeft = 5000
	// firstLeft is how many it lists of each shard in any case, so that only an empty disk has a count of 0.
	firstLeft = 8
)

// Accuracy says how a count relates to the true number. Its value precedes that count in a message.
type Accuracy string

// The accuracies of a count.
const (
	Exactly Accuracy = ""
	About   Accuracy = "about "
	AtLeast Accuracy = "at least "
)

// Left is what is left on a disk, including files under construction and deleted ones.
type Left struct {
	Files, Blocks uint64
	Accuracy      Accuracy
}

func (l *Left) add(page *wire.DiskFiles) {
	for _, blocks := range page.GetBlocks() {
		l.Files, l.Blocks = l.Files+1, l.Blocks+uint64(blocks)
	}
}

// LeftOn returns what the shards have on disks. It lists a bounded number of files, and takes larger counts from the
// nodes' reports. With an error it returns what could be counted.
func LeftOn(
	ctx context.Context, c client.Operator, disks []eggs.DiskID, reports ...*wire.NodeStatus,
) (map[eggs.DiskID]Left, error) {
	out := make(map[eggs.DiskID]Left)
	for _, d := range disks {
		left, err := listLeft(ctx, c, d)
		if left.Accuracy != Exactly {
			left = left.orReported(d, reports)
		}
		if out[d] = left; err != nil {
			return out, err
		}
	}
	return out, nil
}

func listLeft(ctx context.Context, c client.Operator, disk eggs.DiskID) (left Left, _ error) {
	var pages [eggs.Shards]*wire.DiskFiles
	var group errgroup.Group
	group.SetLimit(parallelCounts)
	for s := range pages {
		group.Go(bug.Task(ctx, func() (err error) {
			pages[s], err = onDisk{eggs.ShardID(s), disk}.page(ctx, c, 0, firstLeft)
			return err
		}))
	}
	err := group.Wait()
	for _, p := range pages {
		left.add(p)
	}
	for s, p := range pages {
		if files := p.GetFiles(); err == nil && len(files) > 0 && !p.End && left.Files < exactLeft {
			p, err = onDisk{eggs.ShardID(s), disk}.page(ctx, c, files[len(files)-1], uint32(exactLeft-left.Files))
			left.add(p)
		}
		if !p.GetEnd() {
			left.Accuracy = AtLeast
		}
	}
	return left, err
}

// orReported replaces a lower bound by the sum of the schedulers' counts, if that is higher.
func (l Left) orReported(disk eggs.DiskID, reports []*wire.NodeStatus) Left {
	sum, shards := Left{Accuracy: AtLeast}, uint32(0)
	for _, n := range reports {
		for _, on := range n.Left {
			if on.Disk == uint64(disk) {
				sum.Files, sum.Blocks, shards = sum.Files+on.Files, sum.Blocks+on.Blocks, shards+on.Shards
			}
		}
	}
	if sum.Blocks < l.Blocks {
		return l
	}
	if shards >= eggs.Shards {
		sum.Accuracy = About
	}
	return sum
}

// diskCounts has what a scheduler's last survey of each shard has found on the leaving disks, less what it has moved.
type diskCounts struct {
	mu sync.Mutex
	of map[eggs.DiskID]*leavingDisk
}

type leavingDisk struct {
	shards [eggs.Shards]diskCount
	rate   moveRate
}

const (
	// ratePeriod is half the longest time over which the moves off a disk are averaged.
	ratePeriod = 5 * time.Minute
	// minRateTime is the shortest such time. A rate over less is too noisy.
	minRateTime = 30 * time.Second
)

// moveRate counts the blocks that have moved in the current period and in the one before it.
type moveRate struct{ earlier, current movePeriod }

type movePeriod struct {
	began time.Time
	moved uint64
}

func (r *moveRate) add(now time.Time, moved uint64) {
	if r.current.began.IsZero() {
		r.earlier.began, r.current.began = now, now
	} else if now.Sub(r.current.began) >= ratePeriod {
		r.earlier, r.current = r.current, movePeriod{began: now}
	}
	r.current.moved += moved
}

// perSecond returns 0 if the rate is not known yet.
func (r *moveRate) perSecond(now time.Time) float64 {
	r.add(now, 0)
	took := now.Sub(r.earlier.began)
	if took < minRateTime {
		return 0
	}
	return float64(r.earlier.moved+r.current.moved) / took.Seconds()
}

type diskCount struct {
	files, blocks, moved uint64
	known                bool
}

// track drops the counts of all but these disks.
func (c *diskCounts) track(leaving map[eggs.DiskID]clusterfacts.Leaving) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.of
	c.of = map[eggs.DiskID]*leavingDisk{}
	for d := range leaving {
		if c.of[d] = old[d]; old[d] == nil {
			c.of[d] = &leavingDisk{}
		}
	}
}

func (c *diskCounts) set(on onDisk, found Left) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.of[on.disk]; d != nil {
		d.shards[on.shard] = diskCount{files: found.Files, blocks: found.Blocks, known: true}
	}
}

// subtract takes the blocks of a span that were replaced.
func (c *diskCounts) subtract(s *client.BlockSpan, positions []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range positions {
		if d := c.of[eggs.DiskID(s.Blocks[i].Disk)]; d != nil {
			d.shards[s.File.Shard()].moved++
			d.rate.add(time.Now(), 1)
		}
	}
}

// Left returns what is left on the leaving disks in the shards that this node leads. Files that were deleted since a
// shard's survey still count, and the files are assumed to decrease in proportion to the blocks.
func (sc *Scheduler) Left() (all []*wire.LeftOnDisk) {
	c := &sc.onDisks
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range slices.Sorted(maps.Keys(c.of)) {
		sum := &wire.LeftOnDisk{Disk: uint64(d), BlocksPerSecond: c.of[d].rate.perSecond(time.Now())}
		for s, n := range c.of[d].shards {
			if n.known && sc.shards.Leads(eggs.ShardID(s)) {
				blocks := n.blocks - min(n.moved, n.blocks)
				sum.Shards, sum.Blocks = sum.Shards+1, sum.Blocks+blocks
				sum.Files += n.files - n.files*(n.blocks-blocks)/max(n.blocks, 1)
			}
		}
		if sum.Shards > 0 {
			all = append(all, sum)
		}
	}
	return all
}
