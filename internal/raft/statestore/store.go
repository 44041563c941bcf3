package statestore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"eggsfs/eggs"
)

// Sizes of the state store that are the same on every machine; sizes.go has the others.
const (
	// memTableBytes is the size of a memtable: what a crash may lose from memory, and the log replays. More
	// makes flushes rarer; less makes a start shorter. It grows from 256 KiB on need.
	memTableBytes = 16 << 20

	// memTables bounds the memtables that wait for their flush, before writers wait too.
	memTables = 4

	// pebbleFormat is fixed: a newer library must not turn the store into one that the release before can't
	// open.
	pebbleFormat = pebble.FormatColumnarBlocks
)

// opOpen begins the error of a failed start. Its name is older than the package: operators' log filters may
// have it.
const opOpen = "raftgroup.OpenState"

// Options says how to open a Store. The zero value is a store on disk.
type Options struct {
	// InMemory keeps everything in memory: for tests.
	InMemory bool

	// MustExist refuses to make a new store. If a node had one, according to its identity, it has lost it,
	// and its log alone does not bring the state back.
	MustExist bool

	// MinFree is how many bytes of the file system Group.Stage leaves free, besides a margin of its own.
	MinFree uint64

	Logger *slog.Logger

	// Fatal is called for faults that no caller can handle: a wrong checksum or a failed write. It ends the
	// process; nil panics. If it returns, as in a test, the goroutine that met the fault ends.
	Fatal func(error)

	// For tests.
	FS    vfs.FS                     // replaces the file system
	Retry time.Duration              // replaces backgroundRetry
	Step  func(eggs.GroupID, string) // is called with the name of each step of an installation
}

// Store holds the state machines of all groups of a node. It has no log of its own: the Raft log replays what
// was not flushed.
type Store struct {
	dir   string
	db    *pebble.DB
	fs    vfs.FS
	log   *slog.Logger
	fatal func(error)
	work  background

	values    valueCache
	openViews [eggs.Groups]atomic.Int32
	keysRead  atomic.Uint64

	tableOptions sstable.WriterOptions // of staged tables
	minFree      uint64                // Options.MinFree
	tableBytes   uint64                // the constant, but in tests
	stagings     atomic.Uint64         // how many have begun

	mu     sync.Mutex
	groups map[eggs.GroupID]*Group

	flushMu   sync.Mutex
	flushing  bool
	flushNext *flushWaiter // the callers that wait for the flush after the running one

	step func(eggs.GroupID, string) // see Options
}

type flushWaiter struct {
	done chan struct{}
	err  error
}

// Open opens the store in the directory dir, or makes it.
//
// It fails with Kind NotExist (MustExist is set, and there is no store), InUse, Corrupt or IO.
func Open(dir string, o Options) (*Store, error) {
	s := &Store{
		dir: dir, fs: o.FS, log: o.Logger, fatal: o.Fatal, step: o.Step, tableBytes: tableBytes,
		minFree: o.MinFree, groups: map[eggs.GroupID]*Group{},
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.fatal == nil {
		s.fatal = func(err error) { panic(err) }
	}
	if s.fs == nil {
		s.fs = vfs.Default
	}
	if s.work.retry = o.Retry; o.Retry == 0 {
		s.work.retry = backgroundRetry
	}
	if o.InMemory {
		s.fs, s.dir = vfs.NewMem(), "state"
	}
	if err := s.fs.MkdirAll(s.installDir(), 0o700); err != nil {
		return nil, s.fault(opOpen, err)
	}
	var machine resources // tests get the least of everything
	if s.fs == vfs.Default {
		machine = machineResources()
	}
	cache := pebble.NewCache(machine.cacheBytes())
	defer cache.Unref()
	options := s.pebbleOptions(cache, machine, o.MustExist)
	db, err := pebble.Open(s.dir, options)
	if err != nil {
		return nil, s.fault(opOpen, err)
	}
	s.db = db
	options.EnsureDefaults()
	s.tableOptions = options.MakeWriterOptions(len(options.Levels)-1, db.TableFormat())
	if err := errors.Join(s.removeStaged(), s.syncDir(s.dir), s.syncDir(s.fs.PathDir(s.dir))); err != nil {
		db.Close()
		return nil, s.fault(opOpen, err)
	}
	return s, nil
}

func (s *Store) pebbleOptions(cache *pebble.Cache, machine resources, mustExist bool) *pebble.Options {
	o := &pebble.Options{
		FS:                          delayedFS{s.fs, &s.work},
		DisableWAL:                  true,
		ErrorIfNotExists:            mustExist,
		FormatMajorVersion:          pebbleFormat,
		Cache:                       cache,
		MemTableSize:                memTableBytes,
		MemTableStopWritesThreshold: memTables,
		MaxOpenFiles:                machine.openFiles(),
		CompactionConcurrencyRange:  func() (int, int) { return 1, machine.compactions() },
		Logger:                      pebbleLogger{s},
		EventListener:               s.listener(),
	}
	// The default scheduler wakes up ten times a second to see whether more compactions may run at one
	// time. This one checks when a compaction ends, which is enough for a single store. Upstream warns that compactions
	// can get stuck with it. None does, as one waits only while another runs; check again when the library is upgraded.
	o.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	// Otherwise ingested tables may be queued behind a memtable, and only a WAL would make them durable there.
	o.Experimental.DisableIngestAsFlushable = func() bool { return true }
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10) // bits a key: 1 % of false positives
	}
	return o
}

// Close flushes and closes the store. The groups must have stopped.
func (s *Store) Close() error {
	if err := s.Flush(); err != nil {
		return err
	}
	if err := s.db.Close(); err != nil {
		return s.fault("statestore.Store.Close", err)
	}
	return nil
}

// Flush makes everything durable that was applied before the call. Callers that come during a flush share the
// next one.
func (s *Store) Flush() error {
	s.flushMu.Lock()
	w := s.flushNext
	if w == nil {
		w = &flushWaiter{done: make(chan struct{})}
		s.flushNext = w
		if !s.flushing {
			s.flushing = true
			go s.flushAll()
		}
	}
	s.flushMu.Unlock()
	<-w.done
	return w.err
}

// flushAll flushes until no caller waits.
func (s *Store) flushAll() {
	for {
		s.flushMu.Lock()
		w := s.flushNext
		s.flushNext = nil
		if w == nil {
			s.flushing = false
			s.flushMu.Unlock()
			return
		}
		s.flushMu.Unlock()
		if err := s.db.Flush(); err != nil {
			w.err = s.fault("statestore.Store.Flush", err)
		}
		close(w.done)
	}
}

// Bytes returns how much disk the store takes.
func (s *Store) Bytes() uint64 { return s.db.Metrics().DiskSpaceUsage() }

// GroupBytes estimates how much disk a group's flushed keys take.
func (s *Store) GroupBytes(id eggs.GroupID) (int64, error) {
	lo, hi := makePrefix(id, spaceMeta), makePrefix(id, spaceEnd)
	bytes, err := s.db.EstimateDiskUsage(lo[:], hi[:])
	if err != nil {
		return 0, s.fault("statestore.Store.GroupBytes", err)
	}
	return int64(bytes), nil
}

// fault wraps an error of Pebble or the file system in an *eggs.Error that names the store.
func (s *Store) fault(op string, err error) error {
	kind := eggs.IO
	switch {
	case eggs.KindOf(err) != eggs.Other:
		kind = eggs.KindOf(err)
	case pebble.IsCorruptionError(err):
		kind = eggs.Corrupt
	case errors.Is(err, pebble.ErrDBDoesNotExist):
		kind = eggs.NotExist
	case errors.Is(err, os.ErrNotExist): // the store names its files
		kind = eggs.Corrupt
	case errors.Is(err, syscall.EAGAIN), strings.Contains(err.Error(), "lock held"):
		kind = eggs.InUse
	case errors.Is(err, syscall.ENOSPC):
		kind = eggs.NoSpace
	case errors.Is(err, os.ErrPermission):
		kind = eggs.Permission
	}
	return &eggs.Error{Op: op, Name: s.dir, Kind: kind, Err: err}
}

// report reports a fault that no caller can handle.
func (s *Store) report(op string, err error) {
	if _, ok := errors.AsType[*eggs.Error](err); !ok {
		err = s.fault(op, err)
	}
	s.log.Error("state store failed", "err", err)
	s.fatal(err)
}

// abort reports a fault after which the caller can't go on. It ends the goroutine.
func (s *Store) abort(op string, err error) {
	s.report(op, err)
	runtime.Goexit()
}

// pebbleLogger passes Pebble's log lines on.
type pebbleLogger struct{ store *Store }

func (l pebbleLogger) Infof(format string, args ...any) {
	if l.store.log.Enabled(context.Background(), slog.LevelDebug) {
		l.store.log.Debug("pebble: " + fmt.Sprintf(format, args...))
	}
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.store.log.Error("pebble: " + fmt.Sprintf(format, args...))
}

// Fatalf is called when Pebble can't go on, for instance because its manifest can't be written.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	const op = "statestore.Store"
	err := &eggs.Error{Op: op, Name: l.store.dir, Kind: eggs.IO, Err: fmt.Errorf(format, args...)}
	for _, a := range args {
		if cause, ok := a.(error); ok { // the text alone does not tell a full disk from a broken one
			err.Kind = eggs.KindOf(l.store.fault(op, cause))
		}
	}
	l.store.abort(op, err)
}
