package repair

import (
	"context"
	"fmt"
	"math"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// When spans are looked at for balance, and how fast.
const (
	growthDelay  = 5 * time.Second        // after a failure domain appeared, or a shard is led here: more may come
	balanceTwice = 40 * time.Second       // this much later once more: writers avoid a disk that hung for half a minute
	balanceEvery = 6 * time.Hour          // in any case: a file may have been open all the time, or a disk full
	balanceFiles = 5000                   // files/s looked at: only their metadata is read
	balanceYield = 200 * time.Millisecond // between two checks whether repair has ended
)

// balancer finds spans with more blocks in a failure domain than must be there, such as those written while a node was
// down, and moves their blocks one by one. Each move takes a block from the span's fullest domain and leaves every
// other one less full than that, so it converges. Nothing is persisted: a new leader's node looks at all spans again.
type balancer struct {
	m          *Migrator
	limit      *rate.Limiter  // files
	diskCounts map[string]int // by domain: the most disks that could take blocks since it appeared
	grown      time.Time      // when a domain was last seen to appear, or to have more disks than ever
	open       int            // disks that could take blocks at the last poll
	shards     map[eggs.ShardID]*balancePass
	notified   uint64 // spans that an event has reported
}

// balancePass is what is known of a shard that is led here.
type balancePass struct {
	led      time.Time // since when, as far as was seen
	lastPass time.Time // when the last complete pass began
	began    time.Time // the current pass; zero: none is
	after    uint64    // the last file that was looked at
	err      error     // why a file was left
	left     backoff.Pause
	crowded  backoff.Pause // of the files that the shard lists as crowded
}

func newBalancer(m *Migrator) *balancer {
	return &balancer{
		m: m, limit: rate.NewLimiter(balanceFiles, balanceFiles/10), shards: make(map[eggs.ShardID]*balancePass),
	}
}

// Balance looks once at all spans of all shards, and moves blocks out of failure domains that hold too many. It returns
// what was done when nothing more can be; the error is why some spans were left.
func (m *Migrator) Balance(ctx context.Context) (MigratorStats, error) {
	s := newBalancer(m)
	for i := range eggs.Shards {
		p := &balancePass{}
		for done := false; !done; {
			var err error
			if done, err = s.pass(ctx, eggs.ShardID(i), p); err != nil {
				return m.Stats(), &eggs.Error{Op: "repair.Balance", Err: err}
			}
		}
		if p.err != nil {
			return m.Stats(), &eggs.Error{Op: "repair.Balance", Err: p.err}
		}
	}
	return m.Stats(), nil
}

// poll does what is due in the shards that this node leads.
func (s *balancer) poll(ctx context.Context) {
	now := time.Now()
	s.refresh(now)
	if len(s.diskCounts) < 2 {
		return
	}
	for i := range eggs.Shards {
		id := eggs.ShardID(i)
		p := s.shards[id]
		if p != nil && now.Sub(s.grown) >= s.m.cfg.GrowthDelay {
			s.crowded(ctx, id, p)
		}
		if p == nil || !s.due(p, now) {
			continue
		}
		for done := false; !done && s.m.cfg.Leads(id); {
			var err error
			if done, err = s.pass(ctx, id, p); err != nil {
				p.err, done = err, true
			}
			if ctx.Err() != nil {
				return
			}
		}
		s.ended(id, p)
	}
	if n := s.m.count.balanced.Load(); n > s.notified {
		s.m.cfg.Event("info",
			fmt.Sprintf("spread %d spans again over the failure domains that there are", n-s.notified))
		s.notified = n
	}
}

// refresh notes which domains have grown, and which shards are led here.
func (s *balancer) refresh(now time.Time) {
	placement := NewPlacement(s.m.c.Routes())
	diskCounts, moreDisks := placement.domains(), len(placement.open) > s.open
	s.open = len(placement.open)
	for d, n := range diskCounts {
		if n > s.diskCounts[d] {
			s.grown = now
		}
		diskCounts[d] = max(n, s.diskCounts[d]) // a disk that goes and comes back is no growth
	}
	s.diskCounts = diskCounts
	for i := range eggs.Shards {
		id := eggs.ShardID(i)
		switch p := s.shards[id]; {
		case !s.m.cfg.Leads(id):
			delete(s.shards, id)
		case p == nil:
			s.shards[id] = &balancePass{led: now, lastPass: now}
		case moreDisks:
			p.crowded = backoff.Pause{}
		}
	}
}

// due reports whether a shard is to be looked at.
func (s *balancer) due(p *balancePass, now time.Time) bool {
	if !p.left.Over(now) {
		return false
	}
	wait := s.m.cfg.GrowthDelay
	for _, t := range []time.Time{p.led.Add(wait), s.grown.Add(wait), s.grown.Add(wait + balanceTwice)} {
		if p.lastPass.Before(t) && !now.Before(t) {
			return true
		}
	}
	return now.Sub(p.lastPass) > balanceEvery
}

// ended notes that a pass is over. One that left files is repeated after a pause.
func (s *balancer) ended(id eggs.ShardID, p *balancePass) {
	if p.err == nil {
		p.lastPass, p.left = p.began, backoff.Pause{}
	} else {
		p.left = p.left.Double(time.Now(), retryFirst, retryLongest)
		s.m.log.Info("spans could not be spread again", "shard", id, "err", p.err)
	}
	p.began, p.after, p.err = time.Time{}, 0, nil
}

// pass looks at one page of a shard's files; done says that it was the last. It continues after a file that fails.
func (s *balancer) pass(ctx context.Context, id eggs.ShardID, p *balancePass) (done bool, err error) {
	if p.began.IsZero() {
		p.began = time.Now()
		if empty, err := s.blockless(ctx, id); empty || err != nil {
			return empty, err
		}
	}
	ans, err := s.m.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id),
		Query: &wire.ShardQuery_ListFiles{ListFiles: &wire.ListFiles{After: p.after, Limit: page}},
	})
	if err != nil {
		return false, err
	}
	got := ans.GetListFiles()
	var group errgroup.Group
	group.SetLimit(s.m.cfg.Parallel)
	for _, x := range got.GetIds() {
		p.after = x
		file := eggs.InodeID(x)
		if file.Kind() != eggs.KindFile {
			continue
		}
		if s.limit.Wait(ctx) != nil {
			break
		}
		group.Go(func() error { return s.file(ctx, file) })
	}
	if err := group.Wait(); err != nil {
		p.err = err
	}
	if ctx.Err() != nil {
		return false, &eggs.Error{Op: "repair.Balance", Kind: eggs.Canceled, Err: ctx.Err()}
	}
	return got.GetEnd() || len(got.GetIds()) == 0, nil
}

// blockless reports whether a shard has no blocks at all. Then it is no use to ask for its files one by one.
func (s *balancer) blockless(ctx context.Context, id eggs.ShardID) (bool, error) {
	ans, err := s.m.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id), Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{}},
	})
	return err == nil && ans.GetShardStat().GetBlocks() == 0, err
}

// file balances the spans of one file.
func (s *balancer) file(ctx context.Context, id eggs.InodeID) error {
	return s.m.eachSpan(ctx, id, 0, math.MaxInt64, func(b *client.BlockSpan) error { return s.span(ctx, b) })
}

// span moves blocks of a span for as long as that makes it better.
func (s *balancer) span(ctx context.Context, b *client.BlockSpan) error {
	moved := false
	defer func() {
		if moved {
			s.m.count.balanced.Add(1)
		}
	}()
	for range len(b.Blocks) {
		p := NewPlacement(s.m.c.Routes())
		mv, ok := p.move(b)
		if !ok || p.Widens(b) { // a span that is widened gets new places anyway
			return nil
		}
		if err := s.m.awaitRepair(ctx); err != nil {
			return err
		}
		err := s.m.moveBlock(ctx, b, mv)
		if err != nil && eggs.KindOf(err) != eggs.Conflict {
			return err
		}
		moved = moved || err == nil
		if b, err = s.m.reread(ctx, b); b == nil {
			return err
		}
	}
	return nil
}

// moveBlock gives a block of a span another place, which spreads the span better.
func (m *Migrator) moveBlock(ctx context.Context, b *client.BlockSpan, mv move) error {
	return m.rebuild(ctx, job{span: b, at: []int{mv.at}}, func(rec *client.Recovered) error {
		for _, i := range rec.Bad { // bad blocks that were found on the way are repaired next
			delete(rec.Blocks, i)
			m.Report(&wire.BadBlock{
				File: uint64(b.File), Offset: uint64(b.Offset), Disk: b.Blocks[i].Disk, Block: b.Blocks[i].Block,
			})
		}
		return m.c.ReplaceBlocks(ctx, b, rec.Blocks, append(mv.avoid, eggs.DiskID(b.Blocks[mv.at].Disk)))
	})
}
