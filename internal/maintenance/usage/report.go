package usage

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

// Config says what a Reporter works with. Zero values mean the defaults.
type Config struct {
	Client client.Operator
	// Changed says which shards may have directories to report. It has to be cheap: each round asks it for all shards.
	// nil: all may.
	Changed  func(eggs.ShardID) bool
	Interval time.Duration // between two rounds of Run; default 1 s
	Logger   *slog.Logger  // default: discard
}

// Limits of reporting.
const (
	defaultInterval = time.Second
	// maxPauseFactor × the interval is the longest delay for a directory that changes in every round. Each report is an
	// entry in its parent's log, and has the parent reported in turn.
	maxPauseFactor = 4
	page           = 4096        // directories of a shard looked at in a round
	batch          = 256         // verbs of a request; each takes some µs to apply
	parallelShards = 16          // shards queried or updated concurrently
	forgetAfter    = time.Minute // a directory that was on no list for so long is forgotten
)

// Reporter reports directories to their parents. Its state is only a cache.
type Reporter struct {
	c   client.Operator
	cfg Config
	log *slog.Logger

	mu       sync.Mutex
	reported map[eggs.InodeID]*reported
	next     [eggs.Shards]uint64 // where the next listing of a shard begins
	nextStub [eggs.Shards]uint64 // the same for its links

	reports, requests atomic.Uint64
}

// Stats counts what a reporter has done since it was made.
type Stats struct {
	Reports  uint64 // directories that were reported to their parents
	Requests uint64 // in so many requests, each an entry in a shard's log, receipts included
}

// Stats returns what was counted.
func (u *Reporter) Stats() Stats {
	return Stats{Reports: u.reports.Load(), Requests: u.requests.Load()}
}

// reported is what is remembered of a directory that was reported and is still on its shard's list.
type reported struct {
	stamp  int64 // of the state that was reported
	seen   int64 // of the state at the last poll
	at     time.Time
	pause  time.Duration // before a state is reported that is still changing
	looked time.Time
}

// NewReporter returns a reporter; Run starts it.
func NewReporter(cfg Config) *Reporter {
	if cfg.Changed == nil {
		cfg.Changed = func(eggs.ShardID) bool { return true }
	}
	if cfg.Interval <= 0 {
		cfg.Interval = defaultInterval
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Reporter{c: cfg.Client, cfg: cfg, log: cfg.Logger, reported: make(map[eggs.InodeID]*reported)}
}

// Run reports round after round until ctx ends.
func (u *Reporter) Run(ctx context.Context) {
	backoff.Every(ctx, u.cfg.Interval, func(ctx context.Context) {
		if _, err := u.Round(ctx); err != nil && ctx.Err() == nil {
			u.log.Debug("usage is reported later", "err", err)
		}
	})
}

// shardBatch is the verbs for one shard.
type shardBatch struct {
	verbs    []*wire.Verb
	reports  []*wire.ChangedDir // of those verbs that are reports
	receipts []eggs.InodeID     // of the others
}

// Round reports what has changed, once, and returns how many directories and links were on the shards' lists. The
// error is one of those that kept them from being reported.
func (u *Reporter) Round(ctx context.Context) (left int, err error) {
	dirs, links, err := u.changed(ctx)
	var resized []*wire.ChangedDir
	now := time.Now()
	all := make(map[eggs.ShardID]*shardBatch)
	to := func(dir uint64) *shardBatch {
		s := eggs.InodeID(dir).Shard()
		if all[s] == nil {
			all[s] = &shardBatch{}
		}
		return all[s]
	}
	u.mu.Lock()
	for _, d := range dirs {
		report, receipt := u.due(d, now)
		if report && eggs.InodeID(d.Id).IsAnchor() {
			resized = append(resized, d)
		} else if report {
			m := to(d.Owner)
			m.verbs = append(m.verbs, &wire.Verb{Verb: &wire.Verb_ReportUsage{
				ReportUsage: &wire.ReportUsage{Dir: d.Owner, Child: d.Id, Usage: d.Usage},
			}})
			m.reports = append(m.reports, d)
		}
		if receipt {
			m := to(d.Id)
			m.verbs = append(m.verbs, &wire.Verb{Verb: &wire.Verb_UsageReported{
				UsageReported: &wire.UsageReported{Dir: d.Id, Stamp: d.Usage.Stamp},
			}})
			m.receipts = append(m.receipts, eggs.InodeID(d.Id))
		}
	}
	u.forget(now)
	u.mu.Unlock()
	err = cmp.Or(u.deliver(ctx, all, now), err)
	linksLeft, linksErr := u.reportLinks(ctx, links)
	return len(dirs) + linksLeft, cmp.Or(err, linksErr, u.reportSizes(ctx, resized, now))
}

// changed lists directories and links that are to be reported, a page of each shard.
func (u *Reporter) changed(ctx context.Context) ([]*wire.ChangedDir, unreportedLinks, error) {
	var mu sync.Mutex
	var links unreportedLinks
	var all []*wire.ChangedDir
	var group errgroup.Group
	group.SetLimit(parallelShards)
	for i := range eggs.Shards {
		shard := eggs.ShardID(i)
		if !u.cfg.Changed(shard) {
			continue
		}
		group.Go(func() error {
			ans, err := u.c.Query(ctx, &wire.ShardQuery{
				Shard: uint32(shard),
				Query: &wire.ShardQuery_ListUsage{ListUsage: &wire.ListUsage{
					After: u.next[shard], AfterStub: u.nextStub[shard], Limit: page,
				}},
			})
			if err != nil {
				return err
			}
			got := ans.GetListUsage()
			u.next[shard] = 0
			if n := len(got.GetDirs()); n > 0 && !got.GetEnd() {
				u.next[shard] = got.Dirs[n-1].Id
			}
			u.nextStub[shard] = 0
			if len(got.GetLinks()) == page {
				u.nextStub[shard] = got.Links[page-1].Stub
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, got.GetDirs()...)
			links.listed = append(links.listed, got.GetLinks()...)
			if got.GetScan() {
				links.unscanned = append(links.unscanned, shard)
			}
			return nil
		})
	}
	err := group.Wait()
	return all, links, err
}

// due says what to do about a directory on its shard's list. One that changes in every round is reported less and less
// often, but at once when it has not changed since the last round. u.mu is held.
func (u *Reporter) due(d *wire.ChangedDir, now time.Time) (report, receipt bool) {
	r := u.reported[eggs.InodeID(d.Id)]
	if r == nil {
		return true, false
	}
	idle := r.seen == d.Usage.Stamp
	r.seen, r.looked = d.Usage.Stamp, now
	if r.stamp == d.Usage.Stamp {
		return false, true
	}
	return idle || now.Sub(r.at) >= r.pause, false
}

// forget drops what has been on no list for long. u.mu is held.
func (u *Reporter) forget(now time.Time) {
	maps.DeleteFunc(u.reported, func(_ eggs.InodeID, r *reported) bool { return now.Sub(r.looked) > forgetAfter })
}

// deliver sends each shard its batch.
func (u *Reporter) deliver(ctx context.Context, all map[eggs.ShardID]*shardBatch, now time.Time) error {
	var group errgroup.Group
	group.SetLimit(parallelShards)
	for _, shard := range slices.Sorted(maps.Keys(all)) {
		m := all[shard]
		group.Go(func() error {
			for part := range slices.Chunk(m.verbs, batch) {
				u.requests.Add(1)
				if _, err := u.c.Shard(ctx, shard, part...); err != nil {
					return err // its directories are still on the list
				}
			}
			u.delivered(m, now)
			return nil
		})
	}
	return group.Wait()
}

// delivered remembers what need not be sent again.
func (u *Reporter) delivered(m *shardBatch, now time.Time) {
	u.reports.Add(uint64(len(m.reports)))
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, id := range m.receipts {
		delete(u.reported, id)
	}
	for _, d := range m.reports {
		id := eggs.InodeID(d.Id)
		r := u.reported[id]
		if r == nil {
			r = &reported{}
			u.reported[id] = r
		}
		r.stamp, r.seen, r.at, r.looked = d.Usage.Stamp, d.Usage.Stamp, now, now
		r.pause = min(max(2*r.pause, u.cfg.Interval), maxPauseFactor*u.cfg.Interval)
	}
}
