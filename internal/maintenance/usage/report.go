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
	reported map[subject]*reported
	next     [eggs.Shards]struct{ dir, stub, sum, version uint64 } // where the next listings of a shard begin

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

// subject is what a report is about: the usage of a directory, or a shard's sum of retained bytes for one.
type subject struct {
	dir, volume uint64
	shard       uint32
	isSum       bool
}

// stamped is a state of a subject.
type stamped struct {
	subject
	stamp int64
}

func usageState(d *wire.ChangedDir) stamped { return stamped{subject{dir: d.Id}, d.Usage.Stamp} }

// reported is what is remembered of a subject that was reported and is still on its shard's list.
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
	return &Reporter{c: cfg.Client, cfg: cfg, log: cfg.Logger, reported: make(map[subject]*reported)}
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
	reports  []stamped // of those verbs that are reports
	receipts []subject // of the others
}

// Round reports what has changed, once, and returns how many items were on the shards' lists. The
// error is one of those that kept them from being reported.
func (u *Reporter) Round(ctx context.Context) (left int, err error) {
	work, links, removed, err := u.changed(ctx)
	var resized []*wire.ChangedDir
	now := time.Now()
	all := make(map[eggs.ShardID]*shardBatch)
	toShard := func(s eggs.ShardID) *shardBatch {
		if all[s] == nil {
			all[s] = &shardBatch{}
		}
		return all[s]
	}
	to := func(dir uint64) *shardBatch { return toShard(eggs.InodeID(dir).Shard()) }
	slices.SortStableFunc(work.Retained, func(a, b *wire.RetainedSum) int { return cmp.Compare(a.Shard, b.Shard) })
	u.mu.Lock()
	for _, d := range work.Dirs {
		report, receipt := u.due(usageState(d), now)
		if report && eggs.InodeID(d.Id).IsAnchor() {
			resized = append(resized, d)
		} else if report {
			m := to(d.Owner)
			m.verbs = append(m.verbs, &wire.Verb{Verb: &wire.Verb_ReportUsage{
				ReportUsage: &wire.ReportUsage{Dir: d.Owner, Child: d.Id, Usage: d.Usage},
			}})
			m.reports = append(m.reports, usageState(d))
		}
		if receipt {
			m := to(d.Id)
			m.verbs = append(m.verbs, &wire.Verb{Verb: &wire.Verb_UsageReported{
				UsageReported: &wire.UsageReported{Dir: d.Id, Stamp: d.Usage.Stamp},
			}})
			m.receipts = append(m.receipts, subject{dir: d.Id})
		}
	}
	for _, sum := range work.Retained {
		state := stamped{subject{sum.Dir, sum.Volume, sum.Shard, true}, sum.Stamp}
		if report, receipt := u.due(state, now); report {
			m := to(sum.Dir)
			m.verbs = append(m.verbs, &wire.Verb{Verb: &wire.Verb_ReportRetained{ReportRetained: sum}})
			m.reports = append(m.reports, state)
		} else if receipt {
			m := toShard(eggs.ShardID(sum.Shard))
			m.verbs = append(m.verbs, &wire.Verb{Verb: &wire.Verb_RetainedReported{RetainedReported: sum}})
			m.receipts = append(m.receipts, state.subject)
		}
	}
	u.forget(now)
	u.mu.Unlock()
	err = cmp.Or(u.deliver(ctx, all, now), err)
	linksLeft, linksErr := u.reportLinks(ctx, links)
	left = len(work.Dirs) + len(work.Retained) + len(work.Uncompared) + linksLeft + len(removed)
	return left, cmp.Or(err, linksErr, u.reportSizes(ctx, resized, now), u.compareVersions(ctx, work.Uncompared),
		u.reportRemoved(ctx, removed))
}

// changed lists what is to be reported, a page of each shard. removed has one directory of each shard that has removed
// some by itself.
func (u *Reporter) changed(ctx context.Context) (
	all *wire.ChangedDirs, links unreportedLinks, removed []uint64, err error,
) {
	var mu sync.Mutex
	all = &wire.ChangedDirs{}
	var group errgroup.Group
	group.SetLimit(parallelShards)
	for i := range eggs.Shards {
		shard := eggs.ShardID(i)
		if !u.cfg.Changed(shard) {
			continue
		}
		group.Go(func() error {
			next := &u.next[shard]
			ans, err := u.c.Query(ctx, &wire.ShardQuery{
				Shard: uint32(shard),
				Query: &wire.ShardQuery_ListUsage{ListUsage: &wire.ListUsage{
					After: next.dir, AfterStub: next.stub, AfterRetained: next.sum, AfterUncompared: next.version,
					Limit: page,
				}},
			})
			if err != nil {
				return err
			}
			got := ans.GetListUsage()
			next.dir = 0
			if n := len(got.GetDirs()); n > 0 && !got.GetEnd() {
				next.dir = got.Dirs[n-1].Id
			}
			next.stub = lastOfFull(got.GetLinks()).GetStub()
			next.sum = lastOfFull(got.GetRetained()).GetDir()
			next.version = lastOfFull(got.GetUncompared()).GetFile()
			mu.Lock()
			defer mu.Unlock()
			all.Dirs = append(all.Dirs, got.GetDirs()...)
			all.Retained = append(all.Retained, got.GetRetained()...)
			all.Uncompared = append(all.Uncompared, got.GetUncompared()...)
			links.listed = append(links.listed, got.GetLinks()...)
			if got.GetScan() {
				links.unscanned = append(links.unscanned, shard)
			}
			if got.GetRemoved() != 0 {
				removed = append(removed, got.Removed)
			}
			return nil
		})
	}
	err = group.Wait()
	return all, links, removed, err
}

// lastOfFull returns the last item of a full page, or nil.
func lastOfFull[T any](items []*T) *T {
	if len(items) < page {
		return nil
	}
	return items[len(items)-1]
}

// due says what to do about a subject on its shard's list. One that changes in every round is reported less and less
// often, but at once when it has not changed since the last round. u.mu is held.
func (u *Reporter) due(s stamped, now time.Time) (report, receipt bool) {
	r := u.reported[s.subject]
	if r == nil {
		return true, false
	}
	idle := r.seen == s.stamp
	r.seen, r.looked = s.stamp, now
	if r.stamp == s.stamp {
		return false, true
	}
	return idle || now.Sub(r.at) >= r.pause, false
}

// forget drops what has been on no list for long. u.mu is held.
func (u *Reporter) forget(now time.Time) {
	maps.DeleteFunc(u.reported, func(_ subject, r *reported) bool { return now.Sub(r.looked) > forgetAfter })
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
	for _, s := range m.reports {
		r := u.reported[s.subject]
		if r == nil {
			r = &reported{}
			u.reported[s.subject] = r
		}
		r.stamp, r.seen, r.at, r.looked = s.stamp, s.stamp, now, now
		r.pause = min(max(2*r.pause, u.cfg.Interval), maxPauseFactor*u.cfg.Interval)
	}
}
