package backlog

import (
	"time"

	"eggsfs/internal/model/lease"
)

// Limits of pending inline content.
const (
	// inlineDelay is how much longer than the fastest commit a batch may take. The renewals of leases wait behind it.
	inlineDelay = lease.Trust / 3
	minInline   = 32 << 10 // bytes; 4 Mbit/s carry them within inlineDelay
)

// Inline bounds the content that pending links carry in their requests. If that delays a renewal, the lease lapses, and
// other clients don't see the files. The zero value is ready. It is not safe for concurrent use.
type Inline struct {
	extra   int // bytes of the window beyond minInline
	pending int
	peak    int // of pending
	fastest time.Duration
	active  time.Time // of the last commit
}

// Full reports whether the next close should wait for its commit.
func (q *Inline) Full() bool {
	if q.pending == 0 && time.Since(q.active) > idleAfter { // the network may have changed
		*q = Inline{}
	}
	return q.pending >= minInline+q.extra
}

// Add counts the content of a link that has become pending.
func (q *Inline) Add(bytes int) {
	q.pending += bytes
	q.peak = max(q.peak, q.pending)
}

// Done undoes Add after a commit. A whole batch scales the window by the ratio of the allowed time to its own.
func (q *Inline) Done(bytes int, took time.Duration) {
	if took = max(took, 1); q.fastest == 0 || took < q.fastest {
		q.fastest = took
	}
	q.pending, q.active = q.pending-bytes, time.Now()
	// On a slow link the fastest commit consists of its bytes, not of a sync.
	allowed := inlineDelay + min(q.fastest, inlineDelay/2)
	growth := min(float64(allowed)/float64(took), maxGrowth) - 1
	q.extra = min(max(q.extra+int(growth*float64(bytes)), 0), maxGrowth*q.peak)
}
