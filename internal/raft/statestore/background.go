package statestore

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Flushes and compactions have no caller that an error could go to. Pebble tries again, at once and forever,
// and when enough of them wait, so do writers. So the node ends when they can't succeed, and its groups move
// to others.
const (
	// backgroundRetry is how long after a failure the next table is begun. While a disk is full, less costs a
	// whole core and an endless log. More makes writers wait longer once there is free space again.
	backgroundRetry = 500 * time.Millisecond

	// maxFailures is how many flushes and compactions may fail in a row before the node ends: those of ten
	// seconds. The log has what was not flushed, so nothing is lost.
	maxFailures = int64(10 * time.Second / backgroundRetry)

	// handoverFailures is after how many of them the node gives its leaderships away. A single one may be an
	// accident.
	handoverFailures = 2
)

// background is the state of a Store's flushes and compactions.
type background struct {
	retry  time.Duration // backgroundRetry, but in tests
	after  atomic.Int64  // when the next table may be begun: nanoseconds since 1970
	failed atomic.Int64  // how many in a row
	wrote  atomic.Int64  // bytes of tables
	flush  error         // how the last flush ended; guarded by the store's mutex, as all events are
}

// Failing reports whether flushes and compactions fail, so that this node should not lead.
func (s *Store) Failing() bool { return s.work.failed.Load() >= handoverFailures }

// Written returns how many bytes of tables were written since the store was opened. A store that writes is slow, not
// stuck.
func (s *Store) Written() int64 { return s.work.wrote.Load() }

// listener's functions must not wait: they are called with the store's mutex held, which each read needs,
// too.
func (s *Store) listener() *pebble.EventListener {
	return &pebble.EventListener{
		FlushEnd: func(i pebble.FlushInfo) {
			if s.work.flush = i.Err; i.Err == nil {
				s.work.failed.Store(0)
			}
		},
		CompactionEnd: func(i pebble.CompactionInfo) {
			if i.Err == nil {
				s.work.failed.Store(0)
			}
		},
		BackgroundError: s.backgroundFailed,
		DataCorruption: func(i pebble.DataCorruptionInfo) {
			s.log.Error("state store: corruption", "dir", s.dir, "file", i.Path, "err", i.Details)
		},
		WriteStallBegin: func(i pebble.WriteStallBeginInfo) {
			s.log.Warn("state store: writers wait", "dir", s.dir, "reason", i.Reason)
		},
	}
}

func (s *Store) backgroundFailed(err error) {
	const op = "statestore.Store"
	s.log.Error("state store: background work failed", "dir", s.dir, "err", err)
	s.work.after.Store(time.Now().Add(s.work.retry).UnixNano())
	flush := s.work.flush != nil && errors.Is(err, s.work.flush)
	_, gone := s.fs.Stat(s.dir)
	switch {
	case errors.Is(gone, os.ErrNotExist):
		s.report(op, fmt.Errorf("the folder of the state store is gone: %w", gone))
	case pebble.IsCorruptionError(err), errors.Is(err, os.ErrNotExist):
		s.report(op, err) // trying again does not help
	case !flush && errors.Is(err, syscall.EIO):
		s.report(op, fmt.Errorf("a table can't be read: %w", err))
	case s.work.failed.Add(1) == maxFailures:
		s.report(op, fmt.Errorf("%d flushes or compactions in a row failed: %w", maxFailures, err))
	}
}

// delayedFS is the file system that the store is given. After a failure it delays the next table a little:
// the store calls Create without its mutex.
type delayedFS struct {
	vfs.FS
	work *background
}

func (f delayedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if !strings.HasSuffix(name, ".sst") {
		return f.FS.Create(name, category)
	}
	time.Sleep(time.Until(time.Unix(0, f.work.after.Load())))
	file, err := f.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	return newTableFile(file, f.work), nil
}

// Unwrap returns the file system beneath.
func (f delayedFS) Unwrap() vfs.FS { return f.FS }
