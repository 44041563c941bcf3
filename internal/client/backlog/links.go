package backlog

import (
	"cmp"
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
	failed       error           // the first failure of a file with blocks
	failedInline map[int64]error // by size
}

// Link is one such file.
type Link struct {
	outcome
	of     *Links
	group  eggs.GroupID
	inline int64
	round  int
	since  time.Time
}

// Queue adds a file that group g will link. inline is its size, or 0 if it has blocks. Later barriers wait for its End.
func (q *Links) Queue(g eggs.GroupID, inline int64) *Link {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := &Link{newOutcome(), q, g, inline, q.round, time.Now()}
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
	switch {
	case err == nil:
	case l.inline > 0 && q.failedInline == nil:
		q.failedInline = map[int64]error{l.inline: err}
	case l.inline > 0:
		q.failedInline[l.inline] = err
	case q.failed == nil:
		q.failed = err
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

// ClearFailures makes later barriers ignore the failures so far, which the caller must report.
func (q *Links) ClearFailures() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failed, q.failedInline = nil, nil
}

// failure returns the failure that concerns a barrier. mu is held.
func (q *Links) failure(unlinked int64) error {
	if unlinked == AnySize {
		for _, err := range q.failedInline {
			return cmp.Or(q.failed, err)
		}
	}
	return cmp.Or(q.failed, q.failedInline[unlinked])
}

// Barrier is what a change must wait for if it removes or replaces a file. The zero value waits for nothing.
type Barrier struct {
	links  []*Link
	failed error
	slow   bool
}

// AnySize stands for a size that is unknown.
const AnySize = -1

// Barrier returns the links that are queued now, and a failure that is not reported yet. unlinked is the size of the
// file that the change unlinks, or 0 for a replacement.
func (q *Links) Barrier(unlinked int64) Barrier {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := Barrier{links: slices.Clip(q.queued), failed: q.failure(unlinked)}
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

// Passed reports whether Wait would succeed at once.
func (b Barrier) Passed() bool {
	unlinked := func(l *Link) bool { return !l.hasEnded() || l.err != nil }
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
		if l.err != nil {
			return true, l.err
		}
	}
	return true, nil
}
