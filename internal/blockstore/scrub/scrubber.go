package scrub

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/wire"
)

const (
	// retryPause is the pause after a start and after a failure.
	retryPause = time.Minute
	// saveEvery bounds the reading that a crash repeats.
	saveEvery = 5 * time.Minute
	// clockEvery is how often an idle scrubber reads the clock, which may have been set.
	clockEvery = time.Hour
	// maxBad is how many bad blocks may wait for their shards. Reading pauses beyond that.
	maxBad = 4096
	// maxFailing is how long the disk or a shard may keep failing before the scrub counts as overdue.
	maxFailing = day
)

// Disk is the disk that is scrubbed. Errors of Kind Unavailable and Busy are temporary.
type Disk interface {
	// List returns the blocks of a shard in ascending order. Kind Corrupt if the list itself is damaged.
	List(eggs.ShardID) ([]eggs.BlockID, error)
	// Stat returns a block's size and the cost of reading it. Kind NotExist if the disk does not have it.
	Stat(eggs.BlockID) (size uint32, cost diskqueue.Cost, err error)
	// Verify reads a whole block from the medium. Kinds: Corrupt, NotExist.
	Verify(id eggs.BlockID, size uint32) error
	Usage() Usage
	// Losses returns nil unless the disk knows that it has lost blocks. settle is called when their shards know which.
	Losses() (settle func())

	// Load returns what was last given to Save. Kind NotExist if that is nothing.
	Load() ([]byte, error)
	Save([]byte) error
}

// Shards sends requests to the shards.
type Shards interface {
	Query(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error)
	Shard(context.Context, eggs.ShardID, ...*wire.Verb) (*wire.ShardReply, error)
}

// Config says what a Scrubber works with.
type Config struct {
	ID     eggs.DiskID
	Disk   Disk
	Queue  *diskqueue.Queue
	Shards Shards
	Logger *slog.Logger

	// Stopped reports whether a bug has stopped a shard. A check comes back to it later. nil: never.
	Stopped func(eggs.ShardID) bool

	Check    bool // the disk is not new, so Run begins with a check
	Returned bool // the disk has dropped out since its node started
	Resumed  bool // the node has restarted itself, so a disk that it has just closed needs no check

	// NodeRate is the bytes/s that all disks of the node read together. 0: each finds its own; negative: no limit.
	NodeRate int64
	// TestPause replaces all pauses if it is not 0. Passes then start once in as many as there are shards.
	TestPause time.Duration
}

// Stats counts what a Scrubber did since it was made.
type Stats struct {
	Blocks, Bytes uint64 // that are intact
	Bad           uint64 // blocks of linked files that are missing or corrupt, and were not known to be
	Passes        uint64
}

// Scrubber scrubs one disk.
type Scrubber struct {
	cfg  Config
	wake chan struct{} // a comparison is due
	loss chan struct{} // the disk may have lost blocks

	blocks, bytes, bad, passes atomic.Uint64

	checking  atomic.Bool
	unchecked atomic.Pointer[[]eggs.ShardID] // what the check has left after its last round; nil during the first

	saving sync.Mutex // held while the state is written

	mu                 sync.Mutex
	state              *state
	saved              time.Time
	dirty              bool
	reading, comparing failure
	searching          failure // for lost blocks
	checkFailure       failure
}

// failure is the last error of an activity that has not succeeded since some time.
type failure struct {
	err   error
	since time.Time
}

// New loads the state of a disk's scrub. Run continues it.
func New(cfg Config) *Scrubber {
	if cfg.Stopped == nil {
		cfg.Stopped = func(eggs.ShardID) bool { return false }
	}
	s := &Scrubber{cfg: cfg, wake: make(chan struct{}, 1), loss: make(chan struct{}, 1), saved: time.Now()}
	b, err := cfg.Disk.Load()
	if err == nil {
		s.state, err = decodeState(b)
	}
	if err != nil {
		if !errors.Is(err, eggs.NotExist) {
			cfg.Logger.Warn("the state of a scrub can't be read; it starts again", "disk", cfg.ID, "err", err)
		}
		s.state = newState()
	}
	s.state.rewind()
	wasOpenAt := func(t eggs.Time) bool { return cfg.Resumed && !cfg.Returned && since(t).Abs() < resumeTime }
	s.checking.Store(cfg.Check && !s.state.NoCheck && !wasOpenAt(s.state.Stopped))
	if p := s.state.Postponed; p != nil && wasOpenAt(p.Since) {
		s.unchecked.Store(&p.Shards)
	}
	return s
}

// Stats returns what was done.
func (s *Scrubber) Stats() Stats {
	return Stats{Blocks: s.blocks.Load(), Bytes: s.bytes.Load(), Bad: s.bad.Load(), Passes: s.passes.Load()}
}

// Status returns how far the scrub is. It does not wait for the disk.
func (s *Scrubber) Status() *wire.ScrubStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := s.state.oldest()
	st := &wire.ScrubStatus{OldestNs: int64(oldest), Overdue: oldest > Overdue, Checking: s.isChecking()}
	for _, f := range []failure{s.comparing, s.reading, s.searching, s.checkFailure} {
		if f.err != nil {
			st.Error, st.Overdue = f.err.Error(), st.Overdue || time.Since(f.since) > maxFailing
		}
	}
	return st
}

// note records the outcome of an attempt.
func (s *Scrubber) note(f *failure, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.err == nil {
		f.since = time.Now()
	}
	f.err = err
}

// Run scrubs pass after pass until ctx ends.
func (s *Scrubber) Run(ctx context.Context) {
	stopped := s.setStopped(0)
	defer func() {
		if !s.checking.Load() {
			s.setStopped(now())
		} else if !s.isChecking() {
			s.edit(func(st *state) { st.Postponed = &postponed{now(), *s.unchecked.Load()} })
		}
		s.save()
	}()
	var wg sync.WaitGroup
	defer wg.Wait()
	if s.checking.Load() {
		wasPlanned := wasRestart(stopped) || s.unchecked.Load() != nil
		if s.cfg.Returned || !wasPlanned {
			s.edit((*state).distrust)
			s.save()
		}
		wg.Go(func() { s.check(ctx, stopped) })
	}
	wg.Go(func() { s.lossLoop(ctx) })
	if !s.pause(ctx, retryPause) {
		return
	}
	s.setRate()
	wg.Go(func() { s.compareLoop(ctx) })
	for s.awaitPass(ctx) {
		err := s.readShard(ctx)
		if ctx.Err() != nil {
			return
		}
		if s.note(&s.reading, err); err != nil {
			s.pause(ctx, retryPause)
		}
	}
}

func (s *Scrubber) pause(ctx context.Context, d time.Duration) bool {
	return backoff.Sleep(ctx, cmp.Or(s.cfg.TestPause, d))
}

func (s *Scrubber) setRate() {
	s.cfg.Queue.SetRate(diskqueue.Scrub, rateOf(s.cfg.NodeRate, s.cfg.Disk.Usage()))
}

// edit changes the state.
func (s *Scrubber) edit(f func(*state)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.state)
	s.dirty = true
}

// save writes the state if it has changed. If that fails, as on a full disk, the scrub goes on all the same.
func (s *Scrubber) save() {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	dirty := s.dirty
	b, err := s.state.encode()
	s.dirty, s.saved = false, time.Now()
	s.mu.Unlock()
	if dirty && err == nil {
		err = s.cfg.Disk.Save(b)
	}
	if err != nil {
		s.edit(func(*state) {})
		s.cfg.Logger.Debug("the state of a scrub was not saved", "disk", s.cfg.ID, "err", err)
	}
}

// awaitPass returns when a pass is in progress, and false if ctx ends first.
func (s *Scrubber) awaitPass(ctx context.Context) bool {
	for ctx.Err() == nil {
		s.mu.Lock()
		st := s.state
		st.rewind()
		wait, running := -since(st.Next), st.Current != nil
		if !running && wait <= 0 {
			st.Current, s.dirty = []stamp{{Time: now()}}, true
		}
		s.mu.Unlock()
		switch {
		case running:
			return true
		case wait > 0:
			s.pause(ctx, min(wait, clockEvery))
		default:
			s.setRate()
			s.save()
		}
	}
	return false
}

// list returns the blocks of a shard, or none if their list is damaged. That would otherwise stop the pass for ever.
// The comparison then misses all blocks that the shard expects, and so verifies each.
func (s *Scrubber) list(shard eggs.ShardID) ([]eggs.BlockID, error) {
	ids, err := s.cfg.Disk.List(shard)
	if eggs.KindOf(err) == eggs.Corrupt {
		s.cfg.Logger.Warn("the blocks of a shard can't be listed; those that it expects are verified one by one",
			"disk", s.cfg.ID, "shard", shard, "err", err)
		return nil, nil
	}
	return ids, err
}

// readShard verifies the blocks from the cursor to the end of its shard.
func (s *Scrubber) readShard(ctx context.Context) error {
	s.mu.Lock()
	cursor := s.state.Cursor
	s.mu.Unlock()
	shard := eggs.ShardID(cursor >> 56)
	ids, err := s.list(shard)
	if err != nil {
		return err
	}
	done, _ := slices.BinarySearchFunc(ids, cursor, func(id eggs.BlockID, p uint64) int {
		return cmp.Compare(position(id), p)
	})
	for _, id := range ids[done:] {
		if err := s.readBlock(ctx, id); err != nil {
			return err
		}
	}
	last := int(shard) == eggs.Shards-1
	s.edit(func(st *state) {
		st.Due[shard] = true
		if !last {
			st.advance(uint64(shard+1) << 56)
			return
		}
		began := st.Current[0].Time
		interval := min(max(restFactor*min(since(began), maxInterval), minInterval), maxInterval)
		st.Next = began + eggs.Time(cmp.Or(eggs.Shards*s.cfg.TestPause, interval))
		if st.Repeat {
			st.Next, st.Repeat = now(), false
		}
		st.Previous, st.Current, st.Cursor = st.Current, nil, 0
		st.Passes++
	})
	if s.signal(); last {
		s.passes.Add(1)
		s.save()
	}
	return nil
}

// readBlock verifies a block and moves the cursor past it. A block that fails for another reason than its content is
// skipped, since Disk reports a failed disk then.
func (s *Scrubber) readBlock(ctx context.Context, id eggs.BlockID) error {
	size, err := s.verify(ctx, id)
	kind := eggs.KindOf(err)
	switch {
	case err == nil:
		s.blocks.Add(1)
		s.bytes.Add(uint64(size))
	case temporary(err):
		return err
	}
	for kind == eggs.Corrupt && !s.addBad(id) {
		if !s.pause(ctx, retryPause) {
			return ctx.Err()
		}
	}
	s.mu.Lock()
	s.state.advance(position(id) + 1)
	s.dirty, s.reading.err = true, nil
	late := time.Since(s.saved) >= saveEvery
	s.mu.Unlock()
	if late || kind == eggs.Corrupt {
		s.setRate()
		s.save()
	}
	return nil
}

func temporary(err error) bool {
	k := eggs.KindOf(err)
	return k == eggs.Unavailable || k == eggs.Busy || k == eggs.Canceled
}

// addBad has a block reported to its shard. It returns false if too many are waiting for that.
func (s *Scrubber) addBad(id eggs.BlockID) (added bool) {
	s.edit(func(st *state) {
		if added = len(st.Bad) < maxBad; added {
			st.Bad[id] = true
		}
	})
	s.signal()
	return added
}

func (s *Scrubber) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// verify reads a block when the queue allows it.
func (s *Scrubber) verify(ctx context.Context, id eggs.BlockID) (size uint32, err error) {
	if ctx.Err() != nil {
		return 0, &eggs.Error{Op: "scrub.Verify", Kind: eggs.Canceled, Err: ctx.Err()}
	}
	size, cost, err := s.cfg.Disk.Stat(id)
	if err == nil {
		err = s.cfg.Queue.Wait(ctx, diskqueue.Scrub, cost)
	}
	if err == nil {
		err = s.cfg.Disk.Verify(id, size)
	}
	return size, err
}
