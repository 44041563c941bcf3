package gc

import (
	"sync"
	"time"
)

// lastingFailure is how long rounds must fail before the status says so. It outlasts elections and restarts.
const lastingFailure = 30 * time.Minute

// failures tracks whether all recent rounds had failed steps. Files that wait for a disk don't count, since the status
// names that disk.
type failures struct {
	mu          sync.Mutex
	first, last time.Time // of these rounds; zero after one without a failure
}

func (f *failures) note(r Report, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Failed == 0 {
		f.first, f.last = time.Time{}, time.Time{}
		return
	}
	if f.first.IsZero() {
		f.first = now
	}
	f.last = now
}

// Failing reports whether steps have failed in every round of Run for some time.
func (g *Collector) Failing() bool {
	f := &g.failures
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last.Sub(f.first) >= lastingFailure
}
