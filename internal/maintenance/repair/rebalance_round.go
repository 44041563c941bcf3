package repair

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// Limits of a round, for each source.
const (
	roundBytes = 8 << 30 // some minutes of a spinning disk
	// It looks at so many spans that can't move, and at missesPerMove more for each that did. The next round continues
	// there. After a round that moved nothing the number doubles, up to maxMisses for all sources together.
	roundMisses   = 64
	maxMisses     = 1 << 16
	missesPerMove = 16
	sourcePage    = 64 // files that are listed at a time
)

// diskCursor is how far the blocks of a source have been looked at.
type diskCursor struct {
	shard  eggs.ShardID
	after  uint64 // the last file that is done
	file   uint64 // the one in progress, and the next span of it
	offset int64
}

// spanID identifies a span.
type spanID struct {
	file   eggs.InodeID
	offset int64
}

// rebalanceRound is one round of a rebalancer.
type rebalanceRound struct {
	r       *rebalancer
	view    fillView // at its start
	share   float64  // of each excess
	shards  []eggs.ShardID
	began   time.Time
	cursors map[eggs.DiskID]*diskCursor

	mu          sync.Mutex
	rnd         *rand.Rand
	busy        map[spanID]bool
	promised    map[eggs.DiskID]int64 // bytes by destination, including those of moves in progress
	received    map[eggs.DiskID]int64
	touched     map[eggs.ShardID]bool
	empty       []eggs.DiskID // sources without a block of the shards
	deferred    bool          // a move was left to a later round
	interrupted bool
	failure     error
}

func (r *rebalancer) newRound(v fillView) *rebalanceRound {
	return &rebalanceRound{
		r: r, view: v, shards: r.shards(), share: r.gain / float64(v.leaders), began: time.Now(), cursors: r.cursors,
		rnd: rand.New(rand.NewPCG(r.rnd.Uint64(), 0)), busy: map[spanID]bool{},
		promised: map[eggs.DiskID]int64{}, received: map[eggs.DiskID]int64{}, touched: map[eggs.ShardID]bool{},
	}
}

// run takes blocks from all sources, one block of each at a time.
func (x *rebalanceRound) run(ctx context.Context) {
	if len(x.shards) == 0 {
		return
	}
	sources := slices.Clone(x.view.plan.Sources())
	// Each node takes them in another order.
	x.r.rnd.Shuffle(len(sources), func(i, j int) { sources[i], sources[j] = sources[j], sources[i] })
	var group errgroup.Group
	group.SetLimit(x.r.sched.window())
	for _, s := range sources {
		if x.cursors[s.Disk] == nil {
			x.cursors[s.Disk] = &diskCursor{}
		}
		d := &sourceDrain{
			x: x, disk: s.Disk, at: x.cursors[s.Disk], left: min(x.share*float64(s.Excess), roundBytes),
			misses: max(roundMisses, min(x.r.misses, maxMisses/len(sources))), rounding: x.r.rnd.Float64(),
		}
		group.Go(func() error {
			err := bug.Contain(ctx, func() error { return d.run(ctx) })
			x.mu.Lock()
			defer x.mu.Unlock()
			if err != nil && ctx.Err() == nil {
				x.failure = err
			}
			return nil
		})
	}
	group.Wait()
}

// note changes the round's results.
func (x *rebalanceRound) note(f func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f()
}

// lock reserves a span. Two blocks of one span must not move at once: each move is judged without the other.
func (x *rebalanceRound) lock(id spanID) (ok bool) {
	x.note(func() {
		if ok = !x.busy[id]; ok {
			x.busy[id] = true
		} else {
			x.deferred = true
		}
	})
	return ok
}

// destination draws a disk for a block, and counts the block against what that disk may get in this round.
func (x *rebalanceRound) destination(
	plan *placement.Rebalancing, b *client.BlockSpan, at int, rounding float64,
) (eggs.DiskID, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	source := x.view.table.Disk(eggs.DiskID(b.Blocks[at].Disk))
	for range draws {
		to, ok := plan.Destination(spanOf(b), at, x.rnd)
		d := x.view.table.Disk(to)
		if !ok || d == nil {
			break
		}
		// Many sources may have only this destination. Together they must not make it fuller than they are.
		room := x.share * max(fillOf(source)-fillOf(d), 0.01) * float64(d.Capacity)
		if float64(x.promised[to])+rounding*float64(b.BlockSize()) <= room {
			x.promised[to] += b.BlockSize()
			return to, true
		}
		x.deferred = true
	}
	return 0, false
}

// sourceDrain is the work of a round on one source.
type sourceDrain struct {
	x      *rebalanceRound
	disk   eggs.DiskID
	at     *diskCursor
	left   float64 // bytes that may still move
	misses int     // spans that may still be looked at in vain
	found  bool    // the disk has a block of the shards
	done   bool
	// rounding is a random part of a block that must fit into a budget. So the mean over all leaders is right also
	// where blocks are larger than their shares.
	rounding float64
}

// run goes through the shards once, from the cursor on, until the budget is spent.
func (d *sourceDrain) run(ctx context.Context) error {
	shards := d.x.shards
	first, _ := slices.BinarySearch(shards, d.at.shard)
	n := len(shards)
	if d.at.after != 0 || d.at.file != 0 {
		n++ // the start of the cursor's shard
	}
	for i := range n {
		if id := shards[(first+i)%len(shards)]; id != d.at.shard {
			*d.at = diskCursor{shard: id}
		}
		if err := d.shard(ctx); err != nil || d.done {
			return err
		}
		*d.at = diskCursor{shard: d.at.shard}
	}
	if !d.found {
		d.x.note(func() { d.x.empty = append(d.x.empty, d.disk) })
	}
	return nil
}

// proceeds returns the newest plan. It ends the work on this source if no more may move.
func (d *sourceDrain) proceeds(ctx context.Context) *placement.Rebalancing {
	v := d.x.r.look(ctx)
	if ctx.Err() != nil || !d.x.r.mayMove(v) || !d.x.r.sched.shards.Leads(d.at.shard) {
		d.x.note(func() { d.x.interrupted = true })
		d.done = true
	}
	d.done = d.done || d.misses <= 0 || d.left <= 0
	return v.plan
}

// shard goes through the files of the cursor's shard that have blocks on the source.
func (d *sourceDrain) shard(ctx context.Context) error {
	for {
		if d.proceeds(ctx); d.done {
			return nil
		}
		got, err := onDisk{d.at.shard, d.disk}.page(ctx, d.x.r.sched.c, d.at.after, sourcePage)
		if err != nil {
			return err
		}
		for _, file := range got.GetFiles() {
			if d.found, d.done = true, d.misses <= 0; d.done {
				return nil
			}
			if d.at.file != file {
				d.at.file, d.at.offset = file, 0
			}
			err := d.file(ctx, eggs.InodeID(file))
			if err == nil && d.done {
				return nil
			}
			d.at.after, d.at.file = file, 0 // one that fails must not hold up the others
			if err != nil {
				return err
			}
		}
		if got.GetEnd() || len(got.GetFiles()) == 0 {
			return nil
		}
	}
}

// file moves the blocks that a file has on the source, from the cursor on.
func (d *sourceDrain) file(ctx context.Context, id eggs.InodeID) error {
	for b, err := range heldSpans(ctx, d.x.r.sched.c, id, d.at.offset) {
		if err == nil && d.position(b) >= 0 {
			d.at.offset = b.Offset
			if plan := d.proceeds(ctx); !d.done {
				err = d.span(ctx, plan, b)
			}
		}
		if fileGone(err) {
			d.misses--
			return nil
		}
		if err != nil || d.done {
			return err
		}
	}
	return nil
}

// position returns which block of a span is on the source, -1 if none.
func (d *sourceDrain) position(b *client.BlockSpan) int {
	return slices.IndexFunc(b.Blocks, func(c *wire.Certificate) bool { return eggs.DiskID(c.Disk) == d.disk })
}

// span moves a span's block off the source, if a disk can take it without making the span less safe.
func (d *sourceDrain) span(ctx context.Context, plan *placement.Rebalancing, b *client.BlockSpan) error {
	x, sc, id, size := d.x, d.x.r.sched, spanID{b.File, b.Offset}, b.BlockSize()
	d.misses--
	movable := false
	x.note(func() {
		_, movable = plan.Destination(spanOf(b), d.position(b), x.rnd)
		d.done = movable && d.rounding*float64(size) > d.left
		x.deferred = x.deferred || d.done
	})
	if !movable || d.done || !x.lock(id) {
		return nil
	}
	defer x.note(func() { delete(x.busy, id) })
	b, err := reread(ctx, sc.c, b) // another of its blocks may have moved
	if b == nil {
		return err
	}
	at, p := d.position(b), NewPlacement(sc.c.Routes())
	if at < 0 || len(b.Damaged) > 0 || p.Unbalanced(b) || p.Widens(b) { // these get new blocks anyway
		return nil
	}
	to, ok := x.destination(plan, b, at, d.rounding)
	if !ok {
		return nil
	}
	err = sc.replace(ctx, b, replacement{at: []int{at}, to: []eggs.DiskID{to}})
	switch eggs.KindOf(err) {
	case eggs.Conflict, eggs.NoSpace: // the span has changed, or the leader's map is newer
		return nil
	}
	if err != nil {
		return err
	}
	d.left, d.misses = d.left-float64(size), d.misses+1+missesPerMove
	x.r.moved.Add(uint64(size))
	x.note(func() { x.received[to], x.touched[id.file.Shard()] = x.received[to]+size, true })
	return nil
}
