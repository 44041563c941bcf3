package blockio

import (
	"cmp"
	"sync"
	"time"

	"eggsfs/eggs"
)

// When a span is written narrower than its policy wants; see docs/adr/0020.
const (
	narrowAfter  = 6 * time.Second  // after disks became too few; a node restarts in less
	shortageOver = 30 * time.Second // a shortage that no span has seen for this long has ended
)

// Shortages records since when spans have found too few disks, by the number that they need.
type Shortages struct {
	mu      sync.Mutex
	MaxWait time.Duration // 0: narrowAfter
	byWidth [2*eggs.MaxParity + 1]shortageTimes
}

type shortageTimes struct{ since, seen time.Time }

// Persists records that a span has not found that many disks, and reports whether the shortage has lasted longer than a
// restart takes.
func (s *Shortages) Persists(need int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, x := time.Now(), &s.byWidth[need]
	if now.Sub(x.seen) > shortageOver {
		x.since = now
	}
	x.seen = now
	return now.Sub(x.since) >= cmp.Or(s.MaxWait, narrowAfter)
}

// MarkPermanent records that waiting will not bring that many disks.
func (s *Shortages) MarkPermanent(need int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byWidth[need].since = time.Time{}
}

// End records that a span has found that many disks.
func (s *Shortages) End(found int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.byWidth[:found+1])
}

// Seen reports whether a span has lacked that many disks, and none has found them since.
func (s *Shortages) Seen(need int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.byWidth[need].seen.IsZero()
}
