package repair

import (
	"cmp"
	"context"
	"math"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// When spans are looked at for balance below protocol 10, and how fast.
const (
	balanceTwice = 40 * time.Second // this much later once more: writers avoid a disk that hung for half a minute
	balanceEvery = 6 * time.Hour    // in any case: a file may have been open all the time, or a disk full
	balanceFiles = 5000             // files/s looked at: only their metadata is read
	// crowdedLongest is the longest pause between two attempts at files that would not survive the loss of a node. Some
	// stay so, because their policy does not fit the nodes.
	crowdedLongest = time.Hour
)

// fileScanner finds the spans to balance below protocol 10, where shards have no index of them. It reads all files.
type fileScanner struct {
	m          *Migrator
	limit      *rate.Limiter  // files
	diskCounts map[string]int // by domain: the most disks that could take blocks since it appeared
	grown      time.Time      // when a domain was last seen to appear, or to have more disks than ever
	open       int            // disks that could take blocks at the last poll
	shards     map[eggs.ShardID]*balancePass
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

func newFileScanner(m *Migrator) *fileScanner {
	return &fileScanner{
		m: m, limit: rate.NewLimiter(balanceFiles, balanceFiles/10), shards: make(map[eggs.ShardID]*balancePass),
	}
}

// shard looks at all files of a shard.
func (s *fileScanner) shard(ctx context.Context, id eggs.ShardID) error {
	for p := (&balancePass{}); ; {
		if done, err := s.pass(ctx, id, p); done || err != nil {
			return cmp.Or(err, p.err)
		}
	}
}

// poll does what is due in the shards that this node leads.
func (s *fileScanner) poll(ctx context.Context) {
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
			if indexed, _ := s.m.indexesShapes(ctx); indexed || ctx.Err() != nil {
				return
			}
		}
		s.ended(id, p)
	}
}

// refresh notes which domains have grown, and which shards are led here.
func (s *fileScanner) refresh(now time.Time) {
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
func (s *fileScanner) due(p *balancePass, now time.Time) bool {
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
func (s *fileScanner) ended(id eggs.ShardID, p *balancePass) {
	if p.err == nil {
		p.lastPass, p.left = p.began, backoff.Pause{}
	} else {
		p.left = p.left.Double(time.Now(), retryFirst, retryLongest)
		s.m.log.Info("spans could not be spread again", "shard", id, "err", p.err)
	}
	p.began, p.after, p.err = time.Time{}, 0, nil
}

// pass looks at one page of a shard's files; done says that it was the last. It continues after a file that fails.
func (s *fileScanner) pass(ctx context.Context, id eggs.ShardID, p *balancePass) (done bool, err error) {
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
func (s *fileScanner) blockless(ctx context.Context, id eggs.ShardID) (bool, error) {
	ans, err := s.m.c.Query(ctx, &wire.ShardQuery{
		Shard: uint32(id), Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{}},
	})
	return err == nil && ans.GetShardStat().GetBlocks() == 0, err
}

// file balances the spans of one file.
func (s *fileScanner) file(ctx context.Context, id eggs.InodeID) error {
	return s.m.eachSpan(ctx, id, 0, math.MaxInt64, func(b *client.BlockSpan) error { return s.m.spread(ctx, b) })
}

// crowded balances the files that a shard lists as crowded. The passes over all files miss those that were still open,
// and status reports them until they are balanced.
func (s *fileScanner) crowded(ctx context.Context, id eggs.ShardID, p *balancePass) {
	if s.m.cfg.Risks(id)&safety.Crowded == 0 {
		p.crowded = backoff.Pause{}
		return
	}
	if !p.crowded.Over(time.Now()) {
		return
	}
	var group errgroup.Group
	group.SetLimit(s.m.cfg.Parallel)
	err := s.m.listUnsafe(ctx, id, wire.ListUnsafe_CROWDED, func(ids []uint64) bool {
		for _, file := range ids {
			if s.limit.Wait(ctx) == nil {
				group.Go(func() error { return s.file(ctx, eggs.InodeID(file)) })
			}
		}
		return s.m.cfg.Leads(id)
	})
	if err = cmp.Or(err, group.Wait()); err != nil && ctx.Err() == nil {
		s.m.log.Info("crowded spans could not be balanced", "shard", id, "err", err)
	}
	p.crowded = p.crowded.Double(time.Now(), s.m.cfg.GrowthDelay, crowdedLongest)
}
