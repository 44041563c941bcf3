package segment

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
)

// loadPatience is how long a request waits for an index that is being rebuilt. Clients wait 4 s for an answer.
const loadPatience = time.Second

// Options configure a Store.
type Options struct {
	Cache   *Cache
	Reserve uint64 // bytes of the file system that large merges leave free

	// Failed is called once, at the first I/O error after which the store writes nothing more. Report is called with
	// events for the operator. Neither may call the store.
	Failed func(error)
	Report func(level, text string)

	// For tests; 0 means the default.
	SegmentBytes int
	MemEntries   int
	MaxPostponed int
}

// segment is a segment file.
type segment struct {
	number    uint32
	live      int32 // records in the index
	doomed    int32 // records that are yet to be punched
	rescan    bool  // it may have records that the index lacks
	failures  uint8 // scans in a row that have met unreadable pages, up to maxFailures
	forgotten bool  // guarded by Cache.mu
	measured  bool  // filePages is known
	salt      uint64
	length    uint32 // in pages: a file this long lacks no record, except those of a settled loss
	filePages uint32 // size of the file
}

func (g *segment) name() string { return segmentName(g.number, g.salt) }

// isIn reports whether the segment has not been dropped from a store.
func (g *segment) isIn(s *Store) bool { return s.segments[g.number] == g }

// Store is the segments of one disk. It is safe for concurrent use.
//
// Its unexported methods are called with mu held, unless they say otherwise. No I/O happens under mu: a method that
// needs the disk releases it meanwhile, so its caller must expect the state to have changed.
type Store struct {
	Losses LossDetector

	dir     *disk.Dir
	options Options
	blocks  atomic.Int64  // the sum of segment.live
	dooms   atomic.Uint64 // counts the records that were doomed, for Read

	mu      sync.Mutex
	changed sync.Cond // a batch or a background task has ended

	segments map[uint32]*segment
	next     uint32 // number of the next segment

	index
	appender
	garbage
	tasks

	broken   error // why nothing is written any more
	unusable error // why the index is incomplete for good
	closed   bool
}

// tasks is the work in the background. An idle store has no goroutine.
type tasks struct {
	loading   chan struct{}   // not nil while the index is incomplete; closed then
	postponed map[uint64]bool // keys that were erased while the index could not be asked

	maintaining bool // a lock for checkpoints, removal of segments and loading
	tidying     bool
	merging     bool
	measuring   bool
	resets      int  // how often the index was discarded
	wanted      bool // Tick wants a checkpoint
	stalled     bool // tidying has failed since the last Tick
}

var errClosed = eggs.E("segment.Store", eggs.Unavailable, "closed")

// Open opens the segments of a disk, if it has any. If much of the index must be rebuilt, that goes on in the
// background.
func Open(dir *disk.Dir, o Options) (*Store, error) {
	o.SegmentBytes = cmp.Or(o.SegmentBytes, maxPages*pageSize)
	o.MaxPostponed = cmp.Or(o.MaxPostponed, maxPostponed)
	s := &Store{dir: dir, options: o, next: 1}
	s.changed.L = &s.mu
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reset()
	s.postponed = map[uint64]bool{}
	s.Losses = LossDetector{store: s, missing: map[uint32]*missingSegment{}}
	o.Cache.stores.Add(1)
	_, err := dir.Stat(segmentsDir)
	if errors.Is(err, eggs.NotExist) {
		if _, err = dir.Stat(indexDir); errors.Is(err, eggs.NotExist) {
			if dir.Identity().Segments {
				s.Losses.hidden++
				s.report("error", "%s/ and %s/ are missing; any small blocks are lost", segmentsDir, indexDir)
			}
			return s, nil
		}
	}
	if err == nil {
		err = s.start()
	}
	if err != nil {
		s.close(false)
		return nil, err
	}
	return s, nil
}

// reset forgets all segments and the index, and closes their files.
func (s *Store) reset() {
	s.resets++
	segments, runs := s.segments, s.runs
	s.segments = map[uint32]*segment{}
	s.index = index{mem: map[uint64]entry{}, generation: s.generation + 1, saved: 1}
	s.garbage = garbage{doomed: map[place]uint64{}, punched: map[uint32]bool{}, empty: map[uint32]*segment{}}
	s.blocks.Store(0)
	s.unlocked(func() {
		for _, g := range segments {
			s.options.Cache.forget(g)
		}
		closeRuns(runs)
	})
}

// Close waits for the background tasks and closes the files. With save it makes the erasures durable, and lets the
// next Open notice the loss of any record.
func (s *Store) Close(save bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.close(save)
	}
}

func (s *Store) close(save bool) {
	s.closed = true
	for s.busy() || s.maintaining || len(s.queue) > 0 {
		s.changed.Wait()
	}
	save = save && s.broken == nil
	s.retire(save)
	if save && (s.unsaved > 0 || len(s.obsolete) > 0 || len(s.punched) > 0 || s.next > s.saved) {
		_ = s.checkpoint() // Failed has the error
	}
	s.unusable, s.broken = errClosed, errClosed
	s.options.Cache.stores.Add(-1)
	s.reset()
}

func (s *Store) busy() bool { return s.loading != nil || s.tidying || s.merging || s.measuring }

// Wait returns when no background task is running.
func (s *Store) Wait() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.busy() {
		s.changed.Wait()
	}
}

// Blocks returns the number of blocks.
func (s *Store) Blocks() int64 { return s.blocks.Load() }

// Loading reports whether the index is being rebuilt.
func (s *Store) Loading() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loading != nil
}

// unlocked calls f without mu.
func (s *Store) unlocked(f func()) {
	s.mu.Unlock()
	defer s.mu.Lock()
	f()
}

// io calls f, which changes the disk, without mu. An error that a healthy disk would not give breaks the store.
func (s *Store) io(f func() error) (err error) {
	if s.broken != nil {
		return s.broken
	}
	s.unlocked(func() { err = f() })
	s.fail(err)
	return err
}

// fail breaks the store, unless err is nil or only says that space, memory or descriptors are short. A sync that has
// failed may succeed the next time without having written anything, so nothing is retried.
func (s *Store) fail(err error) {
	if err == nil || disk.IsShortage(err) || s.broken != nil {
		return
	}
	s.broken = &eggs.Error{Op: "segment.Store", Kind: eggs.IO, Err: err}
	s.options.Failed(s.broken)
}

func (s *Store) report(level, format string, args ...any) {
	s.options.Report(level, fmt.Sprintf(format, args...))
}

func (s *Store) errLoading() error {
	return &eggs.Error{
		Op: "segment.Store", Name: s.dir.Path(), Kind: eggs.Unavailable,
		Err: errors.New("the index of small blocks is being rebuilt"),
	}
}

// ready waits a little for the index to be complete, and fails if it is not.
func (s *Store) ready() error {
	if loading := s.loading; loading != nil {
		s.unlocked(func() {
			timer := time.NewTimer(loadPatience)
			defer timer.Stop()
			select {
			case <-loading:
			case <-timer.C:
			}
		})
	}
	if s.loading != nil {
		return s.errLoading()
	}
	return s.unusable
}

// spare returns the bytes that are free beyond the reserve. It is called without mu.
func (s *Store) spare() int64 {
	space, _ := s.dir.Space()
	return int64(space.Free - min(space.Free, s.options.Reserve))
}
