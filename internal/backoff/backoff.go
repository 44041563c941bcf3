// Package backoff tracks exponential backoff for items of background work, such as a file whose disk does not respond.
// Each failure doubles the pause. Nothing is persisted: a restarted process retries everything. Sleep and Every pace
// the loops of such work.
package backoff

import (
	"sync"
	"time"
)

// Pause is the backoff of one item. The zero Pause is over.
type Pause struct {
	until time.Time
	last  time.Duration
}

// Over reports whether the item may be retried.
func (p Pause) Over(now time.Time) bool { return !now.Before(p.until) }

// Double returns a pause that begins now and is twice as long as the last one, within bounds.
func (p Pause) Double(now time.Time, first, longest time.Duration) Pause {
	last := min(max(2*p.last, first), longest)
	return Pause{until: now.Add(last), last: last}
}

// List has a pause for each of many items. It is safe for concurrent use.
type List[K comparable] struct {
	first, longest time.Duration
	limit          int

	mu     sync.Mutex
	pauses map[K]Pause
}

// NewList returns an empty list. Its pauses double from first to longest. A list that would exceed limit entries is
// cleared first, which costs one early retry of each.
func NewList[K comparable](first, longest time.Duration, limit int) *List[K] {
	return &List[K]{first: first, longest: longest, limit: limit, pauses: make(map[K]Pause)}
}

// Pauses reports whether an item is backing off.
func (l *List[K]) Pauses(k K) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.pauses[k].Over(time.Now())
}

// Failed pauses an item for twice as long as the last time.
func (l *List[K]) Failed(k K) {
	l.set(k, func(p Pause) Pause { return p.Double(time.Now(), l.first, l.longest) })
}

// Wait pauses an item for d. It does not count as a failure, so later pauses are unaffected.
func (l *List[K]) Wait(k K, d time.Duration) {
	l.set(k, func(p Pause) Pause { return Pause{until: time.Now().Add(d), last: p.last} })
}

func (l *List[K]) set(k K, next func(Pause) Pause) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, known := l.pauses[k]
	if !known && len(l.pauses) >= l.limit {
		clear(l.pauses)
	}
	l.pauses[k] = next(p)
}

// Forget ends the pause of an item that is done or gone.
func (l *List[K]) Forget(k K) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.pauses, k)
}

// Clear ends all pauses.
func (l *List[K]) Clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.pauses)
}
