package relocate

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

const (
	pollEvery      = 200 * time.Millisecond // a poll reads one key of each shard
	retryFirst     = 500 * time.Millisecond // pause of a shard whose pass has failed
	retryLongest   = 5 * time.Minute        // the pause doubles up to this
	parallelShards = 8                      // a pass mostly waits for commits; each has some 24 MiB of sorters
	parallelReads  = 2                      // spans that are read at a time; each takes up to 4 times its size

	// startPatience is how long a node delays "ready" for the search. A small cluster then has all its files when it is
	// ready, and a large one, whose search takes hours, starts within the limits of service managers.
	startPatience = 30 * time.Second
)

// Config says what a Searcher works with.
type Config struct {
	Client *client.Client
	// Search returns the state of this node's replica of a shard; nil if there is no replica or no search.
	Search func(eggs.ShardID) *wire.BlockSearch
	Leads  func(eggs.ShardID) bool
	Facts  func() *wire.Facts
	// OwnDisks returns the disks that this node serves, without retired ones.
	OwnDisks func() []uint64
	// Held reports whether the restore is not confirmed yet, so that further disks may come.
	Held func() bool
	// SignRead makes the MAC of a read certificate. No shard issues one for a block that is in no span.
	SignRead func(*wire.Certificate)
	Temp     spill.Config
	Logger   *slog.Logger
	Event    func(level, text string)
}

// Searcher searches for the moved blocks of the shards that one node leads.
type Searcher struct {
	cfg       Config
	reads     chan struct{} // holds a token for each span that is being read
	failed    *backoff.List[eggs.ShardID]
	relocated atomic.Uint64 // spans that got blocks since the last event
	started   atomic.Bool
	lastErr   atomic.Pointer[error]
}

// NewSearcher returns a searcher. Run starts its work.
func NewSearcher(cfg Config) *Searcher {
	return &Searcher{
		cfg: cfg, reads: make(chan struct{}, parallelReads),
		failed: backoff.NewList[eggs.ShardID](retryFirst, retryLongest, eggs.Shards),
	}
}

// Run searches until ctx ends.
func (s *Searcher) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.start(ctx) })
	for next := pollEvery; backoff.Sleep(ctx, next); {
		if next = pollEvery; !s.poll(ctx) && !s.cfg.Held() {
			next = time.Minute // a replica with a search may still be placed here
		}
	}
}

// poll makes the passes that are due, and reports whether any replica has a search.
func (s *Searcher) poll(ctx context.Context) (searches bool) {
	disks := s.servedDisks()
	var group errgroup.Group
	group.SetLimit(parallelShards)
	for i := range eggs.Shards {
		shard := eggs.ShardID(i)
		search := s.cfg.Search(shard)
		if searches = searches || search != nil; search == nil || !s.cfg.Leads(shard) || s.failed.Pauses(shard) {
			continue
		}
		group.Go(func() error {
			err := s.advance(ctx, shard, search, disks)
			if err == nil {
				s.failed.Forget(shard)
			} else if ctx.Err() == nil {
				s.failed.Failed(shard)
				s.lastErr.Store(&err)
				s.cfg.Logger.Info("the search for moved blocks failed, retrying", "shard", shard, "err", err)
			}
			return nil
		})
	}
	_ = group.Wait() // no function fails
	if n := s.relocated.Swap(0); n > 0 {
		s.cfg.Event("info", fmt.Sprintf("found the blocks of %d spans that had moved since the backup", n))
	}
	return searches
}

// advance makes a shard's next pass, or ends its search.
func (s *Searcher) advance(ctx context.Context, shard eggs.ShardID, search *wire.BlockSearch, disks []uint64) error {
	switch {
	case isDue(search, disks):
		return newPass(ctx, s, shard, search, disks).run(ctx)
	case len(disks) > 0 && !s.cfg.Held():
		return s.record(ctx, shard, &wire.RecordSearch{Step: wire.RecordSearch_END})
	}
	return nil
}

func (s *Searcher) record(ctx context.Context, shard eggs.ShardID, v *wire.RecordSearch) error {
	_, err := s.cfg.Client.Shard(ctx, shard, &wire.Verb{Verb: &wire.Verb_RecordSearch{RecordSearch: v}})
	return err
}

// isDue reports whether one of the disks was not listed by the last pass.
func isDue(search *wire.BlockSearch, disks []uint64) bool {
	return search != nil && slices.ContainsFunc(disks, func(d uint64) bool {
		_, listed := slices.BinarySearch(search.Disks, d)
		return !listed
	})
}

// servedDisks returns the disks of live nodes, without retired ones.
func (s *Searcher) servedDisks() (disks []uint64) {
	routes, alive, retired := s.cfg.Client.Routes(), map[uint64]bool{}, map[uint64]bool{}
	for _, n := range routes.GetNodes() {
		alive[n.Id] = n.Alive
	}
	for _, d := range s.cfg.Facts().GetDisks() {
		retired[d.Id] = d.Retired
	}
	for _, d := range routes.GetDisks() {
		if alive[d.Node] && !retired[d.Id] {
			disks = append(disks, d.Id)
		}
	}
	return disks
}

// Due counts the shards that this node leads, and that have not searched all served disks.
func (s *Searcher) Due() (shards int) {
	disks := s.servedDisks()
	for i := range eggs.Shards {
		if s.cfg.Leads(eggs.ShardID(i)) && isDue(s.cfg.Search(eggs.ShardID(i)), disks) {
			shards++
		}
	}
	return shards
}

// Starting reports whether the node has just started, and some shard has not searched its disks yet.
func (s *Searcher) Starting() bool { return !s.started.Load() }

// start has all shards search this node's disks, and waits for that for at most startPatience. A disk that was listed
// before is searched again: the operator may have completed a copy of it meanwhile.
func (s *Searcher) start(ctx context.Context) {
	defer s.started.Store(true)
	patience := time.AfterFunc(startPatience, func() { s.started.Store(true) })
	defer patience.Stop()
	own := s.cfg.OwnDisks()
	s.untilEach(ctx, func(shard eggs.ShardID, search *wire.BlockSearch) bool {
		listed := func(d uint64) bool { return slices.Contains(search.Disks, d) }
		return !slices.ContainsFunc(own, listed) ||
			s.record(ctx, shard, &wire.RecordSearch{Step: wire.RecordSearch_REOPEN, Disks: own}) == nil
	})
	s.untilEach(ctx, func(_ eggs.ShardID, search *wire.BlockSearch) bool {
		return s.started.Load() || !isDue(search, s.cfg.OwnDisks())
	})
}

// untilEach calls done for each shard that has a search, until it returns true. It asks the leaders, since followers
// apply entries late.
func (s *Searcher) untilEach(ctx context.Context, done func(eggs.ShardID, *wire.BlockSearch) bool) {
	for shard := uint32(0); shard < eggs.Shards; {
		a, err := s.cfg.Client.Query(ctx, &wire.ShardQuery{
			Shard: shard, Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{Search: true}},
		})
		if search := a.GetShardStat().GetSearch(); err == nil && (search == nil || done(eggs.ShardID(shard), search)) {
			shard++
		} else if !backoff.Sleep(ctx, pollEvery/4) {
			return
		}
	}
}

// LastError returns why a pass last failed, or nil.
func (s *Searcher) LastError() error {
	if err := s.lastErr.Load(); err != nil {
		return *err
	}
	return nil
}
