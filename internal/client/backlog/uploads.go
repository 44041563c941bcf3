package backlog

import (
	"context"
	"sync"
	"time"

	"eggsfs/internal/model/lease"
)

const (
	// target is how long the cluster should need for all admitted uploads and their links.
	target = lease.MaxFlush / 4
	// Late is the age of an upload from which no other is admitted.
	Late = lease.MaxFlush / 2

	// The window is in bytes of Cost.
	firstWindow = 2 << 20  // before anything is measured: less than lease.MaxFlush at 10 Mbit/s
	idleWindow  = 8 << 20  // at most, after idleAfter without uploads, since the network may have changed
	maxWindow   = 48 << 20 // bounds memory, and the loss in a crash
	idleAfter   = 10 * time.Second
	maxGrowth   = 4 // times what was stored at once: caches make a short burst look fast
	probeGrowth = 1.25

	// blockCost is the bytes that take about as long as the request and the sync of a block.
	blockCost = 64 << 10
)

// Cost returns the share of the window that a span takes.
func Cost(blocks int, blockSize int64) int64 { return int64(blocks) * (blockSize + blockCost) }

// Uploads are the uploads of one client. It is safe for concurrent use.
type Uploads struct {
	gate gate

	mu       sync.Mutex
	window   int64
	used     int64
	written  int64     // the part of used that has ended, and only waits for its link
	stored   int64     // the cost of all that were released as stored
	active   time.Time // of the last release
	admitted []*Upload // from the oldest that is not released
}

// Upload is the upload of one file. It is admitted, and released when the file is linked. If the file's close returns
// in between, it is also ended.
type Upload struct {
	outcome
	// Oversized means that it exceeds the whole window. The close must wait for it, which measures the cluster.
	Oversized bool

	of       *Uploads
	cost     int64
	since    time.Time
	before   int64 // Uploads.stored at that time
	window   int64 // and Uploads.window, or cost if that is more
	released bool

	ahead      int64     // the cost of those that had not ended at its admission, with its own
	aheadSince time.Time // when the oldest of those was admitted
}

// NewUploads returns an empty backlog.
func NewUploads() *Uploads { return &Uploads{gate: newGate(), window: firstWindow} }

// Admit waits until an upload fits the window, and calls hurry whenever it has to wait. It returns nil if an earlier
// upload is late, or if ctx is done.
func (q *Uploads) Admit(ctx context.Context, cost int64, hurry func()) (u *Upload) {
	q.gate.pass(ctx, func() (wait time.Duration) {
		if u, wait = q.tryAdmit(cost); wait > 0 {
			hurry()
		}
		return wait
	})
	return u
}

func (q *Uploads) tryAdmit(cost int64) (u *Upload, wait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	left := q.untilLate(now)
	if q.used == 0 && now.Sub(q.active) > idleAfter {
		q.window = min(q.window, idleWindow)
	}
	switch {
	case left <= 0:
		return nil, 0
	case q.used > 0 && q.used+cost > q.window:
		return nil, left
	}
	u = &Upload{
		Oversized: cost > q.window, of: q, cost: cost, since: now, before: q.stored, window: max(q.window, cost),
		outcome: newOutcome(),
	}
	q.used += cost
	q.admitted = append(q.admitted, u)
	u.ahead, u.aheadSince = q.used-q.written, q.admitted[0].since
	return u, 0
}

// untilLate returns the time until the oldest upload is late. mu is held.
func (q *Uploads) untilLate(now time.Time) time.Duration {
	if len(q.admitted) == 0 {
		return Late
	}
	return Late - now.Sub(q.admitted[0].since)
}

// Release returns the upload's share of the window. If it was stored, the recent rate of all uploads is the
// measure for the window. That rate is a lower bound unless the cluster is saturated, so only an upload that took too
// long shrinks the window.
func (u *Upload) Release(stored bool) {
	q := u.of
	defer q.gate.wake()
	q.mu.Lock()
	defer q.mu.Unlock()
	u.released, q.active = true, time.Now()
	q.used -= u.cost
	if u.hasEnded() {
		q.written -= u.cost
	}
	for len(q.admitted) > 0 && q.admitted[0].released {
		q.admitted = q.admitted[1:]
	}
	if !stored {
		return
	}
	q.stored += u.cost
	scale := func(since time.Time) float64 {
		return float64(target) / float64(max(q.active.Sub(since), time.Millisecond))
	}
	own := scale(u.since)
	if own < 1 { // the rest of its batch is not released yet
		q.window = min(q.window, int64(own*float64(min(u.window, q.stored-u.before+q.used))))
		return
	}
	// Those ahead of it may have been nearly stored, so its own time justifies only a small step.
	growth := max(min(own, probeGrowth), min(scale(u.aheadSince), maxGrowth))
	q.window = max(q.window, min(int64(growth*float64(u.ahead)), maxWindow))
}

// End records that all blocks are durable, or that they never will be. It precedes Release.
func (u *Upload) End(err error) {
	u.of.mu.Lock()
	defer u.of.mu.Unlock()
	u.of.written += u.cost
	u.end(err)
}
