package backlog

import (
	"fmt"
	"sync"

	"eggsfs/eggs"
)

// maxLoggedDirs bounds the directories whose paths are looked up for the log between two syncs.
const maxLoggedDirs = 4096

// Losses counts the acknowledged changes of one client that were never committed, and how many of them were reported.
// The zero value is empty. It is safe for concurrent use.
//
// The callers of a sync are unrelated programs, so one must not consume the error that another is waiting for.
type Losses struct {
	mu      sync.Mutex
	count   uint64
	synced  uint64 // count at the last report by a sync
	flushed uint64 // count at the last report by a sync or a flush
	lastDir eggs.InodeID
	last    error
	inDir   map[eggs.InodeID]error // since flushed
}

// Add records the loss of a change in a directory, and reports whether to log the directory.
func (l *Losses) Add(dir eggs.InodeID, err error) (log bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	l.lastDir, l.last = dir, err
	if l.inDir == nil {
		l.inDir = map[eggs.InodeID]error{}
	}
	if l.inDir[dir] != nil {
		return false
	}
	l.inDir[dir] = err
	return len(l.inDir) <= maxLoggedDirs
}

// Begin starts a sync, or a flush, whose report does not count for later syncs. The caller waits for the pending
// changes, and then calls report. That returns the losses that were unreported at Begin or have happened since, and
// the directory of the last one.
func (l *Losses) Begin(isSync bool) (report func() (eggs.InodeID, error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	reported := l.flushed
	if isSync {
		reported = l.synced
	}
	return func() (eggs.InodeID, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.count == reported {
			return 0, nil
		}
		if l.flushed, l.inDir = l.count, nil; isSync {
			l.synced = l.count
		}
		return l.lastDir, fmt.Errorf("%d acknowledged changes were lost: %w", l.count-reported, l.last)
	}
}

// TakeIn returns an unreported loss in a directory, once. The next sync reports it as well.
func (l *Losses) TakeIn(dir eggs.InodeID) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.inDir[dir]
	delete(l.inDir, dir)
	return err
}
