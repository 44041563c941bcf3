package raftlog

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"

	"eggsfs/eggs"
	"eggsfs/internal/durable"
)

// Limits of the log file.
const (
	// lockTimeout is how long a start waits for another process that has the file open.
	lockTimeout = time.Second

	// batchBytes bounds one commit, so that a burst of all groups is not mistaken for a stall.
	batchBytes = 4 << 20

	// recentBytes bounds the entries kept in memory, of all groups together. Followers read back what they
	// just stored, and leaders what they just sent. More helps only followers that are far behind.
	recentBytes = 8 << 20

	// mapBytes is the address space reserved for the file. When the file outgrows it, the file is remapped
	// while all readers wait.
	mapBytes = 256 << 20

	// removeRecords is how many void records one commit removes from the file: some milliseconds' work. More
	// costs fewer commits, less delays writers less.
	removeRecords = 4096
)

// opOpen begins the error of a failed start. Its name is older than the package: runbooks and operators' log
// filters have it.
const opOpen = "raftgroup.OpenLog"

// Options says how to open a Log.
type Options struct {
	// MustExist refuses to make a new file. If a node had a log, according to its identity, and has none, it
	// has lost the votes of its groups. It must not return under its old identity.
	MustExist bool

	Logger *slog.Logger

	// Fatal is called for faults that no caller can handle: a commit that failed, or a wrong
	// checksum. It ends the process; nil panics. If it returns, as in a test, callers that wait for the
	// commit wait until Close.
	Fatal func(error)

	// NoSync leaves fsync out: for tests.
	NoSync bool

	// Commit runs each commit to the journal and each probe, or delays or breaks it: for tests.
	Commit func(func() error) error

	move      func(func() error) error // in tests: as Commit, for the log file
	fs        vfs.FS                   // in tests: where the journal is
	segment   int64                    // in tests: replaces journalSegment
	moveStart int64                    // in tests: replaces moveStart
	moveLimit int64                    // in tests: replaces moveLimit

	shrinkFrom int64 // in tests: replaces the constant
}

func (o *Options) fill() {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Fatal == nil {
		o.Fatal = func(err error) { panic(err) }
	}
	if o.fs == nil {
		o.fs = vfs.Default
	}
	if o.segment == 0 {
		o.segment = journalSegment
	}
	if o.moveStart == 0 {
		o.moveStart = moveStart
	}
	if o.moveLimit == 0 {
		o.moveLimit = moveLimit
	}
}

// Log is a node's log file with its journal. It holds the Raft logs, terms and votes of all groups. The
// package comment has the formats.
type Log struct {
	path    string
	store   *raftboltdb.BoltStore
	journal *journal
	options Options
	log     *slog.Logger

	groups [eggs.Groups]Group

	mu         sync.Mutex
	queue      []*writeRequest // short: each caller waits for its write, and a group has at most three callers
	closed     bool
	committing bool      // a goroutine is the committer; see submit
	halted     bool      // a commit failed: there will be no other
	idle       sync.Cond // signalled when committing becomes false
	probeAfter time.Time // when a failed probe may be repeated, or zero; the committer's while there is one

	broken atomic.Pointer[error]
	bytes  atomic.Int64 // of the records that count
	counts counters

	latency latencyMeter

	pending    pendingFrames
	moveWake   chan struct{}
	moveStop   chan struct{}
	moverEnded chan struct{} // closed when the mover has returned
	fileFirst  uint64        // records from here on count, according to the file's head
	removed    uint64        // records below are removed from the file; those up to fileFirst are about to be

	// The rest belongs to the committer.
	first  uint64 // sequence number of the oldest record that counts
	next   uint64 // the next to be given
	sizes  sizeIndex
	warned time.Time
	recent recentEntries
}

// Open opens the log file at path, or makes it. It checks the whole file, and finds where the records of each
// group are.
//
// It fails with Kind NotExist (MustExist is set, and there is no file), InUse, Corrupt (naming the file and
// the place) or IO.
func Open(path string, o Options) (*Log, error) {
	o.fill()
	l := &Log{
		path: path, options: o, log: o.Logger,
		moveWake: make(chan struct{}, 1), moveStop: make(chan struct{}), moverEnded: make(chan struct{}),
	}
	l.idle.L, l.pending.change.L = &l.mu, &l.pending.mu
	l.newJournal()
	for i := range l.groups {
		l.groups[i].log, l.groups[i].id = l, eggs.GroupID(i)
	}
	switch _, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist) && o.MustExist:
		return nil, &eggs.Error{
			Op: opOpen, Name: path, Kind: eggs.NotExist,
			Err: errors.New("the Raft log is gone, and with it this node's votes; " +
				"the folder must not come back under its old identity"),
		}
	case errors.Is(err, fs.ErrNotExist):
		if err := l.create(); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, l.fault(opOpen, err)
	}
	used, size, err := checkFile(path)
	if err == nil {
		err = l.shrink(used, size)
	}
	if err != nil {
		return nil, l.fault(opOpen, err)
	}
	if err := l.open(path); err != nil {
		return nil, err
	}
	err = l.syncFile()
	if err == nil {
		err = l.rebuild()
	}
	if err != nil {
		return nil, l.fault(opOpen, errors.Join(err, l.store.Close(), l.journal.close()))
	}
	l.latency.ended = time.Now() // by syncFile
	go l.moveAll()
	return l, nil
}

func (l *Log) newJournal() {
	l.journal = &journal{
		dir: l.path + ".journal", fs: l.options.fs, log: l.log, segment: l.options.segment,
		noSync: l.options.NoSync && l.options.fs == vfs.Default,
	}
}

// syncFile makes the content of the file durable. The process that wrote it may have ended before it synced,
// and everything after this relies on it.
func (l *Log) syncFile() error {
	if l.options.NoSync {
		return nil
	}
	return l.guard(l.store.Sync)
}

// create makes a journal, and a file with the first head. The file has another name until it is complete.
func (l *Log) create() error {
	var id [8]byte
	rand.Read(id[:]) // never fails
	l.journal.id = binary.BigEndian.Uint64(id[:])
	if err := errors.Join(l.journal.create(), l.journal.close()); err != nil {
		return l.fault(opOpen, err)
	}
	fresh := l.path + ".new"
	if err := os.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l.fault(opOpen, err)
	}
	if err := l.open(fresh); err != nil {
		return err
	}
	h := fileHead{first: 1, next: 1, journal: l.journal.id, frame: 1}
	l.newJournal()
	err := l.guard(func() error { return l.store.StoreLogs(withHead(nil, h)) })
	err = errors.Join(err, l.store.Close())
	if err == nil {
		err = os.Rename(fresh, l.path)
	}
	if err == nil {
		err = durable.SyncDir(filepath.Dir(l.path))
	}
	if err != nil {
		return l.fault(opOpen, err)
	}
	return nil
}

func (l *Log) open(path string) error {
	err := l.guard(func() (err error) {
		l.store, err = raftboltdb.New(raftboltdb.Options{
			Path:        path,
			NoSync:      l.options.NoSync,
			BoltOptions: boltOptions(),
		})
		return err
	})
	if err != nil {
		return l.fault(opOpen, err)
	}
	return nil
}

// Group returns the log of one group.
func (l *Log) Group(id eggs.GroupID) *Group { return &l.groups[id] }

// ID returns a random number that was chosen when the log was made.
func (l *Log) ID() uint64 { return l.journal.id }

// Bytes returns about how many bytes the records that count take.
func (l *Log) Bytes() int64 { return l.bytes.Load() }

// Stats are counters since the log was opened, and its size now.
type Stats struct {
	Commits  uint64        // commits to the journal; each costs one fsync
	Moves    uint64        // commits that stored records in the log file; each costs two fsyncs
	Records  uint64        // records in these commits
	Busy     time.Duration // how long commits took, together
	Slowest  time.Duration // the longest of them
	Bytes    int64         // what the records that count take
	Journal  int64         // how much disk the journal takes
	Removals uint64        // commits that freed space
}

type counters struct {
	commits, records, removals, moves atomic.Uint64
	busy, slowest                     atomic.Int64
}

// Stats returns the log's counters.
func (l *Log) Stats() Stats {
	return Stats{
		Commits:  l.counts.commits.Load(),
		Moves:    l.counts.moves.Load(),
		Journal:  l.journal.bytes(),
		Records:  l.counts.records.Load(),
		Removals: l.counts.removals.Load(),
		Busy:     time.Duration(l.counts.busy.Load()),
		Slowest:  time.Duration(l.counts.slowest.Load()),
		Bytes:    l.bytes.Load(),
	}
}

// Close waits for the writes that are queued and closes the file. Later writes fail with Unavailable.
func (l *Log) Close() error {
	if !l.stopCommits() {
		return nil
	}
	close(l.moveStop)
	<-l.moverEnded
	if err := errors.Join(l.guard(l.store.Close), l.journal.close()); err != nil {
		return l.fault("raftlog.Log.Close", err)
	}
	return nil
}

// guard runs f, and turns bbolt's reactions to a damaged file into errors: panics, and reads beyond its end.
func (l *Log) guard(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", eggs.Corrupt, p)
		}
	}()
	return f()
}

// fault wraps an error of bbolt or the system in an *eggs.Error that names the file.
func (l *Log) fault(op string, err error) error {
	kind := eggs.IO
	switch {
	case eggs.KindOf(err) != eggs.Other:
		kind = eggs.KindOf(err)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum),
		errors.Is(err, bolterrors.ErrVersionMismatch), errors.Is(err, errRecord):
		kind = eggs.Corrupt
	case errors.Is(err, bolterrors.ErrTimeout):
		kind = eggs.InUse
	case errors.Is(err, syscall.ENOSPC):
		kind = eggs.NoSpace
	case errors.Is(err, fs.ErrPermission):
		kind = eggs.Permission
	}
	return &eggs.Error{Op: op, Name: l.path, Kind: kind, Err: err}
}

// fail reports a fault that no caller can handle. Nothing is written after it.
func (l *Log) fail(op string, err error) error {
	err = l.fault(op, err)
	l.broken.CompareAndSwap(nil, &err)
	l.log.Error("raft log failed", "err", err)
	l.options.Fatal(err)
	return err
}
