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

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Limits and defaults of a scheduler.
const (
	defaultInterval = 2 * time.Second        // between two polls; a poll is free when no disk is leaving
	defaultParallel = 4                      // spans at a time without storage nodes
	growthDelay     = 5 * time.Second        // after disks appeared: more may come
	yieldPoll       = 200 * time.Millisecond // between two checks whether repair has ended

	emptyFirst   = 5 * time.Second  // a disk that had no block of a shard is asked again: a writer may have been
	emptyLongest = 5 * time.Minute  // late. Late writers get fewer, so the pause doubles up to this
	retryFirst   = 15 * time.Second // pause before a file that could not be repaired is tried again
	retryLongest = 10 * time.Minute // the pause doubles up to this
	notifyEvery  = 10 * time.Minute // between two events about the same kind of error
	maxTracked   = 100_000          // files with a pause, or with reported blocks; 50 bytes each
	page         = 1000             // files or spans asked for at a time
)

// Shards is what a Scheduler knows about the shards without a query. A node answers from its replicas.
type Shards interface {
	// Leads reports whether Run takes a shard.
	Leads(eggs.ShardID) bool
	// TakeBad returns and removes the reports of bad blocks that a shard has received.
	TakeBad(eggs.ShardID) []*wire.BadBlock
	// Risks returns the risks that a shard's files have. Its safety index is read only for these.
	Risks(eggs.ShardID) safety.Risks
	// Shapes answers ListColocated for shape 0, with nil for a shard without blocks. Unless local is true, the
	// scheduler sends the query instead.
	Shapes(eggs.ShardID) (_ *wire.ColocatedSpans, local bool)
}

// AllShards is the Shards of a process without replicas, such as the command line. It takes every shard, and knows
// nothing about it.
type AllShards struct{}

// Leads implements Shards.
func (AllShards) Leads(eggs.ShardID) bool { return true }

// TakeBad implements Shards.
func (AllShards) TakeBad(eggs.ShardID) []*wire.BadBlock { return nil }

// Risks implements Shards.
func (AllShards) Risks(eggs.ShardID) safety.Risks { return 0 }

// Shapes implements Shards.
func (AllShards) Shapes(eggs.ShardID) (_ *wire.ColocatedSpans, local bool) { return nil, false }

// SchedulerConfig configures a Scheduler. Zero values mean the defaults.
type SchedulerConfig struct {
	Facts       func() *wire.Facts       // as this node has them; default: the coordinator is asked
	Held        func() bool              // whether Run must move blocks only to repair or drain; default: never
	Interval    time.Duration            // between two polls of Run; default 2 s
	Parallel    int                      // spans at a time, unless storage nodes can do more; default 4
	GrowthDelay time.Duration            // from new disks to spreading and widening; default 5 s
	Seed        uint64                   // of rebalancing's choices; default: a random one, so that nodes differ
	Logger      *slog.Logger             // default: discard
	Event       func(level, text string) // what an operator should know; default: none

	Collect func(context.Context, eggs.ShardID) // erases a shard's replaced blocks now; may be nil
}

// Scheduler finds the spans that need new blocks, and hands them to an Executor in the order of their urgency. It
// transfers no blocks. It is safe for concurrent use.
type Scheduler struct {
	c          client.Operator
	shards     Shards
	executor   Executor
	cfg        SchedulerConfig
	log        *slog.Logger
	facts      *clusterfacts.Cache
	rebalancer *rebalancer

	empty     *backoff.List[onDisk]       // shards that had no block on a leaving disk
	left      *backoff.List[fileInPass]   // files that could not be repaired
	transient *backoff.List[eggs.InodeID] // files that had no certified span, or were being destroyed
	waiting   waitingShards
	onDisks   diskCounts

	reports    reportTable
	unverified *backoff.List[eggs.InodeID] // files whose reports could not be verified
	verifying  atomic.Bool
	confirmed  atomic.Uint64 // grows when damage is confirmed

	queue atomic.Int64 // files of the present round that are not done
	count struct{ failed, spread atomic.Uint64 }

	mu       sync.Mutex
	notified map[string]time.Time // by kind of error: when the last event was sent
	warned   bool                 // the last event was about an error
}

// SchedulerStats counts what a Scheduler has found. New blocks and lost spans are counted by the Worker that does the
// work.
type SchedulerStats struct {
	Failed uint64 // attempts that did not succeed
	Spread uint64 // spans that had too many blocks in a failure domain, and got new ones
	Queued int    // files of the present round that are to be looked at
}

// NewScheduler returns a scheduler. Run, Once or RepairBlocks starts work.
func NewScheduler(c client.Operator, shards Shards, executor Executor, cfg SchedulerConfig) *Scheduler {
	if cfg.Held == nil {
		cfg.Held = func() bool { return false }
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
	cfg.Seed = cmp.Or(cfg.Seed, rand.Uint64())
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Event == nil {
		cfg.Event = func(string, string) {}
	}
	sc := &Scheduler{
		c: c, shards: shards, executor: executor, cfg: cfg, log: cfg.Logger,
		facts:      clusterfacts.NewCache(c, cfg.Facts),
		empty:      backoff.NewList[onDisk](emptyFirst, emptyLongest, maxTracked),
		left:       backoff.NewList[fileInPass](retryFirst, retryLongest, maxTracked),
		transient:  backoff.NewList[eggs.InodeID](retryFirst, retryFirst, maxTracked),
		reports:    reportTable{files: make(map[eggs.InodeID]reports)},
		unverified: backoff.NewList[eggs.InodeID](defaultInterval, retryFirst, maxTracked),
		notified:   make(map[string]time.Time),
	}
	sc.rebalancer = newRebalancer(sc)
	return sc
}

// Stats returns what was found.
func (sc *Scheduler) Stats() SchedulerStats {
	return SchedulerStats{Failed: sc.count.failed.Load(), Spread: sc.count.spread.Load(), Queued: int(sc.queue.Load())}
}

// Run repairs the shards that this node leads until ctx ends. While there is nothing to repair it spreads and widens
// their spans, and evens out the fill of the disks.
func (sc *Scheduler) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	// A round can take hours, and the status must learn of damage meanwhile.
	wg.Go(func() { backoff.Every(ctx, sc.cfg.Interval, bug.Job(sc.verifyReports)) })
	optional := func(poll func(context.Context)) {
		wg.Go(func() {
			backoff.Every(ctx, sc.cfg.Interval, bug.Job(func(ctx context.Context) {
				if !sc.cfg.Held() {
					poll(ctx)
				}
			}))
		})
	}
	optional(newSpreader(sc).poll)
	optional(sc.rebalancer.poll)
	optional(newWidener(sc).poll)
	sc.runRounds(ctx)
}

// runRounds repairs the shards that this node leads until ctx ends.
func (sc *Scheduler) runRounds(ctx context.Context) {
	for next := sc.cfg.Interval; backoff.Sleep(ctx, next); {
		r := &round{sched: sc, takes: sc.shards.Leads}
		err := bug.Contain(ctx, func() error {
			err := r.run(ctx)
			sc.waiting.settle(r)
			if err == nil && r.foundNothing() && sc.Waiting().Spans == 0 {
				sc.notifyCaughtUp()
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			sc.log.Info("repair", "err", err)
		}
		next = sc.cfg.Interval
		if r.done > 0 {
			next = time.Millisecond // there may be more
		}
	}
}

// Once empties the given disks, or with nil all that are leaving, as far as it can, in every shard. It returns when
// nothing more can be done; the error is why blocks were left.
func (sc *Scheduler) Once(ctx context.Context, disks []eggs.DiskID) error {
	var failed error
	for {
		r := &round{sched: sc, takes: AllShards{}.Leads, only: disks, failFast: true}
		err := r.run(ctx)
		if r.failed != nil || !r.skipped { // a file that failed in an earlier round may still be pausing
			failed = r.failed
		}
		if err == nil && r.done == 0 {
			err = cmp.Or(failed, r.noSpace)
		}
		if err != nil {
			return &eggs.Error{Op: "repair.Migrate", Err: err}
		}
		if r.done == 0 {
			return nil
		}
	}
}

// window returns how many calls of replace at a time keep the executor busy.
func (sc *Scheduler) window() int { return max(sc.executor.remoteSlots(), sc.cfg.Parallel) }

// replace has the executor give a span new blocks. Bad blocks that it meets and does not replace are reported. Kind
// Conflict if the span has changed.
func (sc *Scheduler) replace(ctx context.Context, s *client.BlockSpan, r replacement) error {
	out := sc.executor.execute(ctx, s, r)
	for _, i := range out.bad {
		if i < len(s.Blocks) {
			sc.Report(&wire.BadBlock{
				File: uint64(s.File), Offset: uint64(s.Offset), Disk: s.Blocks[i].Disk, Block: s.Blocks[i].Block,
			})
		}
	}
	if out.unreadable && r.dead <= int(s.Parity.P) { // more is wrong than was known
		sc.tryRecord(ctx, s, sc.check(ctx, s, func(uint64) bool { return true }, nil))
	}
	return out.err
}

// awaitRepair waits while there are leaving disks or bad blocks to repair, which take priority.
func (sc *Scheduler) awaitRepair(ctx context.Context) error {
	for sc.Stats().Queued > 0 {
		if !backoff.Sleep(ctx, yieldPoll) {
			return &eggs.Error{Op: "repair.Wait", Kind: eggs.Canceled, Err: ctx.Err()}
		}
	}
	return nil
}

// eachSpan calls f for the spans of a file that begin from first to last. It ignores the errors of fileGone.
func (sc *Scheduler) eachSpan(
	ctx context.Context, id eggs.InodeID, first, last int64, f func(*client.BlockSpan) error,
) error {
	for s, err := range spansBetween(ctx, sc.c, id, first, last) {
		if err == nil {
			err = bug.Contain(ctx, func() error { return f(s) })
		}
		if fileGone(err) {
			return nil
		}
		if err != nil {
			if ctx.Err() == nil {
				sc.count.failed.Add(1)
			}
			return err
		}
	}
	return nil
}

// notify sends an event about an error, at most once in notifyEvery for each kind.
func (sc *Scheduler) notify(err error) {
	kind := eggs.KindOf(err).String()
	sc.mu.Lock()
	due := time.Since(sc.notified[kind]) > notifyEvery
	if due {
		sc.notified[kind] = time.Now()
		sc.warned = true
	}
	sc.mu.Unlock()
	if due {
		sc.cfg.Event("warn", fmt.Sprintf("blocks could not be rebuilt, retrying: %v", err))
	}
}

// notifyCaughtUp sends an event if the last one was about an error, which would otherwise seem to last.
func (sc *Scheduler) notifyCaughtUp() {
	sc.mu.Lock()
	warned := sc.warned
	sc.warned = false
	sc.mu.Unlock()
	if warned {
		sc.cfg.Event("info", "repair has caught up: no block waits for a retry in the shards that this node leads")
	}
}
