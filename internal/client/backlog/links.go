package backlog

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
)

// maxRounds bounds how often pending links and removals alternate. Each round takes its own commits, one after another,
// and a recall waits for all of them.
const maxRounds = 16

// outcome is the result of an upload or a link.
type outcome struct {
	ended chan struct{}
	err   error
}

func newOutcome() outcome { return outcome{ended: make(chan struct{})} }

func (o *outcome) end(err error) {
	o.err = err
	close(o.ended)
}

// Ended is closed by End.
func (o *outcome) Ended() <-chan struct{} { return o.ended }

// Err returns the error that End has recorded. Ended must be closed.
func (o *outcome) Err() error { return o.err }

func (o *outcome) hasEnded() bool {
	select {
	case <-o.ended:
		return true
	default:
		return false
	}
}

// Links are the files of one client whose close has returned before their link. The zero value is empty. It is safe for
// concurrent use.
//
// Every removal and replacement waits for the files with blocks. Inline files are so many, and so often alternate with
// removals, that only an unlink waits for them, and only for those that may be a copy: those of its file's size.
type Links struct {
	mu     sync.Mutex
	queued []*Link // with blocks, from the oldest that has not ended; barriers share its elements
	inline []*Link // from the oldest that has not ended
	round  int     // of the next link

	// Since ClearFailures.
	failed   map[failureKey]error
	overflow error // a failure beyond maxRecords, which concerns all barriers
}

// failureKey tells which barriers a failure concerns.
type failureKey struct {
	uid    uint32
	inline int64 // as in Queue; each failure is under AnySize too
}

// Link is one such file.
type Link struct {
	outcome
	of     *Links
	users  []uint32
	group  eggs.GroupID
	inline int64
	round  int
	since  time.Time
}

// Queue adds a file that group g will link. inline is its size, or 0 if it has blocks. Later barriers wait for its End.
func (q *Links) Queue(users []uint32, g eggs.GroupID, inline int64) *Link {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := &Link{newOutcome(), q, users, g, inline, q.round, time.Now()}
	if inline > 0 {
		q.inline = append(q.inline, l)
	} else {
		q.queued = append(q.queued, l)
	}
	return l
}

// End records that the file is durable under its name, or that it never will be.
func (l *Link) End(err error) {
	q := l.of
	q.mu.Lock()
	defer q.mu.Unlock()
	if err != nil {
		q.addFailure(l, err)
	}
	l.end(err)
	q.queued, q.inline = trimEnded(q.queued), trimEnded(q.inline)
}

func trimEnded(list []*Link) []*Link {
	for len(list) > 0 && list[0].hasEnded() {
		list = list[1:]
	}
	return list
}

// addFailure makes the later barriers of a link's users fail. mu is held.
func (q *Links) addFailure(l *Link, err error) {
	if len(q.failed) >= maxRecords {
		q.overflow = err
		return
	}
	if q.failed == nil {
		q.failed = map[failureKey]error{}
	}
	for _, uid := range l.users {
		q.failed[failureKey{uid, l.inline}] = err
		q.failed[failureKey{uid, AnySize}] = err
	}
}

// ClearFailures makes a user's later barriers ignore the failures so far, which the caller must report.
func (q *Links) ClearFailures(uid uint32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.overflow = nil
	maps.DeleteFunc(q.failed, func(k failureKey, _ error) bool { return k.uid == uid })
}

// Barrier is what a change must wait for if it removes or replaces a file. The zero value waits for nothing.
// It waits for the files of all users, but fails only for those of its own.
type Barrier struct {
	uid    uint32
	links  []*Link
	failed error
	slow   bool
}

// AnySize stands for a size that is unknown.
const AnySize = -1

// Barrier returns the links that are queued now, and a failure that is not reported yet. unlinked is the size of the
// file that the change unlinks, or 0 for a replacement.
func (q *Links) Barrier(uid uint32, unlinked int64) Barrier {
	q.mu.Lock()
	defer q.mu.Unlock()
	failed := cmp.Or(q.failed[failureKey{uid, 0}], q.failed[failureKey{uid, unlinked}], q.overflow)
	b := Barrier{uid: uid, links: slices.Clip(q.queued), failed: failed}
	for _, l := range q.inline {
		if (l.inline == unlinked || unlinked == AnySize) && !l.hasEnded() {
			b.links = append(b.links, l)
		}
	}
	now := time.Now()
	for _, l := range b.links {
		q.round = max(q.round, l.round+1)
	}
	b.slow = slices.ContainsFunc(b.links, func(l *Link) bool {
		return now.Sub(l.since) >= Late || q.round-l.round > maxRounds
	})
	return b
}

// Blocked reports whether the barrier will fail, or may take too long for a recall by group g. That includes a link
// in any other group, which may be down while g is not.
func (b Barrier) Blocked(g eggs.GroupID) bool {
	elsewhere := func(l *Link) bool { return l.group != g && !l.hasEnded() }
	return b.failed != nil || b.slow || slices.ContainsFunc(b.links, elsewhere)
}

// failsFor reports whether a link that has ended fails the barrier.
func (b Barrier) failsFor(l *Link) bool { return l.err != nil && slices.Contains(l.users, b.uid) }

// Passed reports whether Wait would succeed at once.
func (b Barrier) Passed() bool {
	unlinked := func(l *Link) bool { return !l.hasEnded() || b.failsFor(l) }
	return b.failed == nil && !slices.ContainsFunc(b.links, unlinked)
}

// Wait waits for the links, and returns the error of one that has failed. ok is false if stop was closed first.
func (b Barrier) Wait(stop <-chan struct{}) (ok bool, failed error) {
	if b.failed != nil {
		return true, b.failed
	}
	for _, l := range b.links {
		if !l.hasEnded() {
			select {
			case <-l.ended:
			case <-stop:
				return false, nil
			}
		}
		if b.failsFor(l) {
			return true, l.err
		}
	}
	return true, nil
}
