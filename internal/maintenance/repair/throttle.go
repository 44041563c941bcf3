package repair

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"eggsfs/eggs"
)

// newLimiter returns a limiter of bytes/s; 0: of the default; negative: none.
func newLimiter(bytes, otherwise int64) *rate.Limiter {
	bytes = cmp.Or(bytes, otherwise)
	if bytes < 0 {
		return rate.NewLimiter(rate.Inf, 1<<30)
	}
	return rate.NewLimiter(rate.Limit(bytes), int(min(max(bytes/4, 1<<20), 1<<30)))
}

// waitFor waits until n bytes may pass, which may be more than a limiter lets pass at once.
func waitFor(ctx context.Context, l *rate.Limiter, n int64) error {
	for n > 0 {
		part := min(n, int64(l.Burst()))
		if err := l.WaitN(ctx, int(part)); err != nil {
			return &eggs.Error{Op: "repair.Wait", Kind: eggs.Canceled, Err: err}
		}
		n -= part
	}
	return nil
}

// throttle is a limiter that admits its callers one by one. If they shared the rate, none would begin until nearly all
// could, and the most urgent not first.
type throttle struct {
	limit *rate.Limiter
	turn  chan struct{}
}

// newThrottle returns a throttle of bytes/s; negative: no limit.
func newThrottle(bytes int64) *throttle {
	return &throttle{limit: newLimiter(bytes, -1), turn: make(chan struct{}, 1)}
}

func (t *throttle) wait(ctx context.Context, n int64) error {
	if t.limit.Limit() == rate.Inf {
		return nil
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
		return waitFor(ctx, t.limit, n)
	case <-ctx.Done():
		return canceled(ctx)
	}
}

// pacer limits a rate for callers that can't wait for long. Each waits for the bytes of those before it, and not for
// its own, so that a block of any size passes at any rate.
type pacer struct {
	rate int64 // bytes/s; 0 or less: no limit

	mu   sync.Mutex
	next time.Time
}

// reserve returns how long the caller must wait. It reserves nothing if that would be more than longest.
func (p *pacer) reserve(n int64, longest time.Duration) (wait time.Duration, ok bool) {
	if p.rate <= 0 {
		return 0, true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if wait = max(p.next.Sub(now), 0); wait > longest {
		return 0, false
	}
	p.next = now.Add(wait + time.Duration(float64(n)/float64(p.rate)*float64(time.Second)))
	return wait, true
}

func canceled(ctx context.Context) error {
	return &eggs.Error{Op: "repair.Wait", Kind: eggs.Canceled, Err: ctx.Err()}
}
