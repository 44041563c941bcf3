package repair

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/clusterfacts"
	"eggsfs/internal/safety"
	"eggsfs/wire"
)

// MigratorConfig says what a Migrator works with. Zero values mean the defaults.
type MigratorConfig struct {
	Client      client.Operator
	Leads       func(eggs.ShardID) bool             // which shards Run takes; nil: all
	Bad         func(eggs.ShardID) []*wire.BadBlock // blocks that were reported to this node; nil: none are
	Risks       func(eggs.ShardID) safety.Risks     // of a shard's files, cheaply; nil: its safety index is not used
	Facts       func() *wire.Facts                  // as this node has them; nil: the coordinator is asked
	Interval    time.Duration                       // between two polls of Run; default 2 s
	Rate        int64                               // bytes/s of new blocks; default 64 MiB/s; negative: no limit
	Parallel    int                                 // files at a time; default 4
	GrowthDelay time.Duration                       // from new disks to balancing and widening; default 5 s
	Logger      *slog.Logger                        // default: discard
	Event       func(level, text string)            // what an operator should know; default: none
}

// Limits and defaults of repair.
const (
	DefaultRepairRate = 64 << 20         // bytes/s: half of what one spinning disk writes
	defaultInterval   = 2 * time.Second  // between two polls; a poll is free when no disk is leaving
	defaultParallel   = 4                // files at a time: each has a span in memory
	maxMemory         = 192 << 20        // bytes of blocks at a time: one large span, or many small ones
	maxQueue          = 1_000_000        // files of a round; 24 bytes each
	emptyFirst        = 5 * time.Second  // a disk that had no block of a shard is asked again: a writer may have been
	emptyLongest      = 5 * time.Minute  // late. Late writers get fewer, so the pause doubles up to this
	retryFirst        = 15 * time.Second // pause before a file that could not be repaired is tried again
	retryLongest      = 10 * time.Minute // the pause doubles up to this
	notifyEvery       = 10 * time.Minute // between two events about the same kind of error
	maxTracked        = 100_000          // files with a pause, or with reported blocks; 50 bytes each
	page              = 1000             // files or spans asked for at a time
)

// Migrator rebuilds blocks that are bad or on disks that are retired or draining, balances spans over failure domains
// and widens narrow ones. It is safe for concurrent use.
type Migrator struct {
	c          client.Operator
	cfg        MigratorConfig
	log        *slog.Logger
	limit      *rate.Limiter
	facts      *clusterfacts.Cache
	memory     *semaphore.Weighted         // bytes of blocks
	empty      *backoff.List[onDisk]       // shards that had no block on a leaving disk
	left       *backoff.List[eggs.InodeID] // files that could not be repaired
	unverified *backoff.List[eggs.InodeID] // files whose reports could not be verified

	verifying atomic.Bool
	queue     atomic.Int64 // files of the present round that are not done

	mu       sync.Mutex
	bad      map[eggs.InodeID]reports // reported, not repaired yet
	notified map[string]time.Time     // by kind of error: when the last event was sent

	count struct {
		spans, blocks, bytes, rebuilt, failed, lost, balanced atomic.Uint64
	}
}

// MigratorStats counts what a Migrator did since it was made.
type MigratorStats struct {
	Spans, Blocks, Bytes uint64 // that got new blocks; bytes of those blocks
	Rebuilt              uint64 // of Blocks, from parity
	Failed               uint64 // attempts that did not succeed
	Lost                 uint64 // spans seen with fewer than D good blocks
	Balanced             uint64 // of Spans, those that had too many blocks in a failure domain
	Queued               int    // files of the present round that are to be looked at
}

// NewMigrator returns a migrator. Run, Once, Balance or Widen starts work.
func NewMigrator(cfg MigratorConfig) *Migrator {
	if cfg.Leads == nil {
		cfg.Leads = allShards
	}
	if cfg.Bad == nil {
		cfg.Bad = func(eggs.ShardID) []*wire.BadBlock { return nil }
	}
	if cfg.Risks == nil {
		cfg.Risks = func(eggs.ShardID) safety.Risks { return 0 }
	}
	if cfg.Interval <= 0 {
		cfg.Interval = defaultInterval
	}
	if cfg.Parallel <= 0 {
		cfg.Parallel = defaultParallel
	}
	if cfg.GrowthDelay <= 0 {
		cfg.GrowthDelay = growthDelay
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Event == nil {
		cfg.Event = func(string, string) {}
	}
	return &Migrator{
		c: cfg.Client, cfg: cfg, log: cfg.Logger, limit: newLimiter(cfg.Rate, DefaultRepairRate),
		facts:      clusterfacts.NewCache(cfg.Client, cfg.Facts),
		memory:     semaphore.NewWeighted(maxMemory),
		empty:      backoff.NewList[onDisk](emptyFirst, emptyLongest, maxTracked),
		left:       backoff.NewList[eggs.InodeID](retryFirst, retryLongest, maxTracked),
		unverified: backoff.NewList[eggs.InodeID](defaultInterval, retryFirst, maxTracked),
		bad:        make(map[eggs.InodeID]reports), notified: make(map[string]time.Time),
	}
}

func allShards(eggs.ShardID) bool { return true }

// Stats returns what was done.
func (m *Migrator) Stats() MigratorStats {
	n := &m.count
	return MigratorStats{
		Spans: n.spans.Load(), Blocks: n.blocks.Load(), Bytes: n.bytes.Load(), Rebuilt: n.rebuilt.Load(),
		Failed: n.failed.Load(), Lost: n.lost.Load(), Balanced: n.balanced.Load(), Queued: int(m.queue.Load()),
	}
}

// Run repairs the shards that this node leads until ctx ends. While there is nothing to repair it balances and widens
// their spans.
func (m *Migrator) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	// A round can take hours, and the status must learn of damage meanwhile.
	wg.Go(func() { backoff.Every(ctx, m.cfg.Interval, m.verify) })
	wg.Go(func() { backoff.Every(ctx, m.cfg.Interval, newBalancer(m).poll) })
	if _, ok := m.c.(widening); ok {
		wg.Go(func() { backoff.Every(ctx, m.cfg.Interval, newWidener(m).poll) })
	}
	for next := m.cfg.Interval; backoff.Sleep(ctx, next); {
		done, _, err := m.round(ctx, m.cfg.Leads, nil)
		if err != nil && ctx.Err() == nil {
			m.log.Info("repair", "err", err)
		}
		next = m.cfg.Interval
		if done > 0 {
			next = time.Millisecond // there may be more
		}
	}
}

// Once empties the given disks, or with nil all that are leaving, as far as it can, in every shard. It returns when
// nothing more can be done; the error is why blocks were left.
func (m *Migrator) Once(ctx context.Context, disks []eggs.DiskID) (MigratorStats, error) {
	for {
		done, failed, err := m.round(ctx, allShards, disks)
		if err == nil && done == 0 {
			err = failed
		}
		if err != nil {
			return m.Stats(), &eggs.Error{Op: "repair.Migrate", Err: err}
		}
		if done == 0 {
			return m.Stats(), nil
		}
	}
}

// awaitRepair waits while there are leaving disks or bad blocks to repair, which take priority.
func (m *Migrator) awaitRepair(ctx context.Context) error {
	for m.Stats().Queued > 0 {
		if !backoff.Sleep(ctx, balanceYield) {
			return &eggs.Error{Op: "repair.Wait", Kind: eggs.Canceled, Err: ctx.Err()}
		}
	}
	return nil
}

// reserve waits until size bytes of new blocks may be written by the rate, and until there are memory bytes for the
// work. release returns the memory.
func (m *Migrator) reserve(ctx context.Context, size, memory int64) (release func(), err error) {
	if err := waitFor(ctx, m.limit, size); err != nil {
		return nil, err
	}
	memory = min(memory, maxMemory)
	if err := m.memory.Acquire(ctx, memory); err != nil {
		return nil, &eggs.Error{Op: "repair.Wait", Kind: eggs.Canceled, Err: err}
	}
	return func() { m.memory.Release(memory) }, nil
}

// notify sends an event about an error, at most once in notifyEvery for each kind.
func (m *Migrator) notify(err error) {
	kind := eggs.KindOf(err).String()
	m.mu.Lock()
	due := time.Since(m.notified[kind]) > notifyEvery
	if due {
		m.notified[kind] = time.Now()
	}
	m.mu.Unlock()
	if due {
		m.cfg.Event("warn", fmt.Sprintf("blocks could not be rebuilt, retrying: %v", err))
	}
}
