package backlog

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"eggsfs/eggs"
)

const (
	// maxLoggedDirs bounds the directories whose paths are looked up for the log between two syncs of a user.
	maxLoggedDirs = 4096
	// maxRecords bounds the entries of each table of losses, to a few megabytes with their errors.
	maxRecords = 1 << 14
)

// Losses counts the acknowledged changes of one client that were never committed, and how many of them were reported
// to each user. The zero value is empty. It is safe for concurrent use.
//
// The callers of a sync are unrelated programs, so one must not consume the error that another is waiting for.
type Losses struct {
	mu       sync.Mutex
	byUser   map[uint32]*account
	overflow account        // of all other users once byUser is full; no report to "eggs sync" counts
	forRoot  account        // the losses in which root has no part
	dirs     int            // entries of all account.inDir
	files    []eggs.InodeID // the latest lost versions
}

// account has the losses of one user.
type account struct {
	count    uint64
	reported [Command + 1]uint64 // count at the last report, by Level
	lastDir  eggs.InodeID
	last     error
	inDir    map[eggs.InodeID]error // since the last report
}

func (a *account) add(dir eggs.InodeID, err error) {
	a.count++
	a.lastDir, a.last = dir, err
}

// accountOf returns a user's account. overflow is empty for as long as users can get their own. mu is held.
func (l *Losses) accountOf(uid uint32) *account { return cmp.Or(l.byUser[uid], &l.overflow) }

// Add records that some users have lost a change in a directory, and reports whether to log the directory.
func (l *Losses) Add(users []uint32, dir eggs.InodeID, err error) (log bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byUser == nil {
		l.byUser = map[uint32]*account{}
	}
	if !slices.Contains(users, 0) {
		l.forRoot.add(dir, err)
	}
	for _, uid := range users {
		if l.byUser[uid] == nil && len(l.byUser) < maxRecords {
			l.byUser[uid] = &account{}
		}
		a := l.accountOf(uid)
		a.add(dir, err)
		if a.inDir == nil {
			a.inDir = map[eggs.InodeID]error{}
		}
		if a.inDir[dir] == nil && l.dirs < maxRecords { // otherwise only syncs report it
			a.inDir[dir] = err
			l.dirs++
			log = log || len(a.inDir) <= maxLoggedDirs
		}
	}
	return log
}

// AddFile records a lost version, for Caller.File.
func (l *Losses) AddFile(id eggs.InodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.files = append(l.files[max(len(l.files)+1-maxRecords, 0):], id)
}

// Begin starts a sync or a flush. The caller waits for the pending changes, and then calls report. That returns the
// caller's losses that were unreported at Begin or have happened since, and the directory of the last one.
func (l *Losses) Begin(c Caller) (report func() (eggs.InodeID, error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	own, others := l.accountOf(c.UID).reported[c.Level], l.forRoot.reported[c.Level]
	return func() (eggs.InodeID, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		a := l.accountOf(c.UID)
		lost := a.count - own
		l.markReported(a, c.Level)
		if c.UID == 0 && c.WholeMount && l.forRoot.count > others {
			a = &l.forRoot
			lost += a.count - others
			l.markReported(a, c.Level)
		}
		if lost > 0 {
			return a.lastDir, fmt.Errorf("%d acknowledged changes were lost: %w", lost, a.last)
		}
		if slices.Contains(l.files, c.File) {
			return 0, fmt.Errorf("file %v was lost after its close", c.File)
		}
		return 0, nil
	}
}

// markReported records a report of all losses of an account. mu is held.
func (l *Losses) markReported(a *account, level Level) {
	if a == &l.overflow { // the loss may be another user's
		level = min(level, Fsync)
	}
	for i := range level + 1 {
		a.reported[i] = a.count
	}
	l.dirs -= len(a.inDir)
	a.inDir = nil
}

// TakeIn returns a user's unreported loss in a directory, once. The next sync reports it as well.
func (l *Losses) TakeIn(uid uint32, dir eggs.InodeID) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accountOf(uid)
	err := a.inDir[dir]
	if err != nil {
		delete(a.inDir, dir)
		l.dirs--
	}
	return err
}
