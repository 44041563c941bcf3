package repair

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/safety"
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
	Parallel    int                                 // spans at a time without workers; default 4
	GrowthDelay time.Duration                       // from new disks to balancing and widening; default 5 s
	Logger      *slog.Logger                        // default: discard
	Event       func(level, text string)            // what an operator should know; default: none

	// Send delivers a request to Serve of a storage node. With nil, and below protocol 10, the work is done here.
	Send func(context.Context, eggs.NodeID, *wire.ReplaceBlocks) (*wire.ReplaceBlocksReply, error)
	// Rate is in bytes/s of new blocks. It limits the work that this migrator finds, and separately the requests that
	// it serves. Negative: no limit. By default only work that is found and done here is limited, to DefaultRepairRate.
	Rate int64
	// Shapes answers ListColocated for shape 0 cheaply, with nil for a shard without blocks. nil: the shard is asked.
	Shapes func(eggs.ShardID) *wire.ColocatedSpans
	// Held reports whether Run must move blocks only to repair or drain. nil: never.
	Held func() bool
	// Disks is how many disks this node has. The memory for blocks grows with it.
	Disks int
	// Seed determines its choices of workers, sources and destinations. Default: a random one, so that nodes differ.
	Seed uint64
}

// Limits and defaults of repair.
const (
	DefaultRepairRate = 64 << 20         // bytes/s: half of what one spinning disk writes
	defaultInterval   = 2 * time.Second  // between two polls; a poll is free when no disk is leaving
	defaultParallel   = 4                // spans at a time without workers
	minMemory         = 192 << 20        // bytes of blocks at a time: one large span, or many small ones
	diskMemory        = 32 << 20         // the same for each disk of a node: about one span
	maxMemory         = 2 << 30          // the same, however many disks it has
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
	limit      *throttle // of work that is found and done here
	sent       *throttle // of work that is sent to workers
	served     pacer     // of work that leaders send
	workers    *workers
	rebalancer *rebalancer
	facts      *clusterfacts.Cache
	memory     *semaphore.Weighted         // bytes of blocks
	empty      *backoff.List[onDisk]       // shards that had no block on a leaving disk
	left       *backoff.List[fileInPass]   // files that could not be repaired
	transient  *backoff.List[eggs.InodeID] // files that were under construction or being destroyed
	unverified *backoff.List[eggs.InodeID] // files whose reports could not be verified

	verifying atomic.Bool
	confirmed atomic.Uint64 // grows when damage is confirmed
	queue     atomic.Int64  // files of the present round that are not done
	waiting   atomic.Int64  // requests in Serve that have not begun

	mu       sync.Mutex
	bad      map[eggs.InodeID]reports // reported, not repaired yet
	notified map[string]time.Time     // by kind of error: when the last event was sent

	count struct {
		spans, blocks, bytes, rebuilt, failed, lost, balanced atomic.Uint64
	}
}

// MigratorStats counts what a Migrator did since it was made. New blocks and lost spans are counted by the migrator
// that does the work, the rest by the one that finds it.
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
	cfg.Seed = cmp.Or(cfg.Seed, rand.Uint64())
	limit := newThrottle(cmp.Or(cfg.Rate, DefaultRepairRate))
	sent := limit
	if cfg.Rate == 0 {
		sent = newThrottle(-1)
	}
	m := &Migrator{
		c: cfg.Client, cfg: cfg, log: cfg.Logger, limit: limit, sent: sent, served: pacer{rate: cfg.Rate},
		workers:    newWorkers(cfg.Seed),
		facts:      clusterfacts.NewCache(cfg.Client, cfg.Facts),
		memory:     semaphore.NewWeighted(memoryFor(cfg.Disks)),
		empty:      backoff.NewList[onDisk](emptyFirst, emptyLongest, maxTracked),
		left:       backoff.NewList[fileInPass](retryFirst, retryLongest, maxTracked),
		transient:  backoff.NewList[eggs.InodeID](retryFirst, retryFirst, maxTracked),
		unverified: backoff.NewList[eggs.InodeID](defaultInterval, retryFirst, maxTracked),
		bad:        make(map[eggs.InodeID]reports), notified: make(map[string]time.Time),
	}
	m.rebalancer = newRebalancer(m)
	return m
}

// memoryFor returns how many bytes of blocks a node with so many disks holds at a time.
func memoryFor(disks int) int64 { return min(max(int64(disks)*diskMemory, minMemory), maxMemory) }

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
// their spans, and evens out the fill of the disks.
func (m *Migrator) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	// A round can take hours, and the status must learn of damage meanwhile.
	wg.Go(func() { backoff.Every(ctx, m.cfg.Interval, m.verify) })
	optional := func(poll func(context.Context)) {
		wg.Go(func() {
			backoff.Every(ctx, m.cfg.Interval, func(ctx context.Context) {
				if m.cfg.Held == nil || !m.cfg.Held() {
					poll(ctx)
				}
			})
		})
	}
	optional(newBalancer(m).poll)
	optional(m.rebalancer.poll)
	if _, ok := m.c.(widening); ok {
		optional(newWidener(m).poll)
	}
	m.runRounds(ctx)
}

// runRounds repairs the shards that this node leads until ctx ends.
func (m *Migrator) runRounds(ctx context.Context) {
	for next := m.cfg.Interval; backoff.Sleep(ctx, next); {
		r := &round{m: m, takes: m.cfg.Leads}
		if err := r.run(ctx); err != nil && ctx.Err() == nil {
			m.log.Info("repair", "err", err)
		}
		next = m.cfg.Interval
		if r.done > 0 {
			next = time.Millisecond // there may be more
		}
	}
}

// Once empties the given disks, or with nil all that are leaving, as far as it can, in every shard. It returns when
// nothing more can be done; the error is why blocks were left.
func (m *Migrator) Once(ctx context.Context, disks []eggs.DiskID) (MigratorStats, error) {
	var failed error
	for {
		r := &round{m: m, takes: allShards, only: disks, failFast: true}
		err := r.run(ctx)
		if r.failed != nil || !r.skipped { // a file that failed in an earlier round may still be pausing
			failed = r.failed
		}
		if err == nil && r.done == 0 {
			err = failed
		}
		if err != nil {
			return m.Stats(), &eggs.Error{Op: "repair.Migrate", Err: err}
		}
		if r.done == 0 {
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
	if err := m.limit.wait(ctx, size); err != nil {
		return nil, err
	}
	return m.reserveMemory(ctx, memory)
}

// reserveMemory waits for memory for blocks. A span that needs more than there is takes all.
func (m *Migrator) reserveMemory(ctx context.Context, memory int64) (release func(), err error) {
	memory = min(memory, memoryFor(m.cfg.Disks))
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
