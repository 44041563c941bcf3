// Package progress has the deadlines of transfers, which limit the time without progress instead of the total time.
// docs/internals/client.md has the rule.
//
// Code that waits uses WithTimeout in place of context.WithTimeout. Code that moves bytes calls Mark with its context.
// A write can block for long while the network makes progress, so the kernel is asked too: see StatsOf and Watch.
package progress

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// Meter records when some work last made progress. The zero value has seen none.
type Meter struct{ last atomic.Pointer[time.Time] }

// Mark records progress.
func (m *Meter) Mark() {
	now := time.Now()
	m.last.Store(&now)
}

// Idle returns the time since the last progress, or centuries if there was none.
func (m *Meter) Idle() time.Duration {
	if last := m.last.Load(); last != nil {
		return time.Since(*last)
	}
	return time.Since(time.Time{})
}

type observersKey struct{}

// observer is an element of the list of meters that a context reports to.
type observer struct {
	meter *Meter
	outer *observer
}

func observersOf(ctx context.Context) *observer {
	o, _ := ctx.Value(observersKey{}).(*observer)
	return o
}

// Mark reports that the work of ctx has made progress. That restarts every timeout of this package from which ctx is
// derived. An attempt that will be repeated without end must not count as progress.
func Mark(ctx context.Context) {
	for o := observersOf(ctx); o != nil; o = o.outer {
		o.meter.Mark()
	}
}

// Isolate returns a context whose progress does not count for ctx. It is for a step that succeeds again in each attempt
// of work that fails, such as a handshake.
func Isolate(ctx context.Context) context.Context {
	return context.WithValue(ctx, observersKey{}, (*observer)(nil))
}

// Observe returns a context whose progress is also recorded in m.
func (m *Meter) Observe(ctx context.Context) context.Context {
	return context.WithValue(ctx, observersKey{}, &observer{m, observersOf(ctx)})
}

// WithTimeout returns a context that ends with context.DeadlineExceeded when it has made no progress for the limit. Its
// Deadline is that of the parent.
func WithTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return newTimeout(parent, limit, nil)
}

// WithTimeout is the function WithTimeout for a caller that waits for other work, whose progress m records. That
// also counts for parent.
func (m *Meter) WithTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := newTimeout(parent, limit, m)
	stop := m.Relay(parent)
	return ctx, func() {
		stop()
		cancel()
	}
}

// relayEvery is how often Relay passes progress on. Timeouts are seconds.
const relayEvery = 250 * time.Millisecond

// Relay counts the progress that m records as that of ctx, until stop is called.
func (m *Meter) Relay(ctx context.Context) (stop func()) {
	if observersOf(ctx) == nil {
		return func() {}
	}
	seen := m.last.Load()
	return repeat(relayEvery, func() bool {
		if last := m.last.Load(); last != seen {
			seen = last
			Mark(ctx)
		}
		return ctx.Err() == nil
	})
}

// timeout is the context of WithTimeout. Value hides the inner context, so that derived contexts take their error from
// Err. They would otherwise report context.Canceled.
type timeout struct {
	context.Context // the parent
	inner           context.Context
	end             context.CancelCauseFunc

	limit    time.Duration
	own      Meter
	awaited  *Meter // may be nil
	observer observer

	mu    sync.Mutex
	timer *time.Timer
}

var errExpired = errors.New("no progress")

func newTimeout(parent context.Context, limit time.Duration, awaited *Meter) (context.Context, context.CancelFunc) {
	t := &timeout{Context: parent, limit: limit, awaited: awaited}
	t.observer = observer{&t.own, observersOf(parent)}
	t.inner, t.end = context.WithCancelCause(cancellerOf(parent))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(limit, t.check)
	return t, t.cancel
}

type timeoutKey struct{}

// cancellerOf returns a context that ends with ctx. Behind a context with a value, package context does not find the
// AfterFunc of a timeout, and would watch it with a goroutine.
func cancellerOf(ctx context.Context) context.Context {
	if outer, ok := ctx.Value(timeoutKey{}).(*timeout); ok && outer.Done() == ctx.Done() {
		return outer.inner
	}
	return ctx
}

func (t *timeout) check() {
	t.mu.Lock()
	defer t.mu.Unlock()
	idle := t.own.Idle()
	if t.awaited != nil {
		idle = min(idle, t.awaited.Idle())
	}
	if idle >= t.limit {
		t.end(errExpired)
	} else if t.inner.Err() == nil {
		t.timer.Reset(t.limit - idle)
	}
}

func (t *timeout) cancel() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer.Stop()
	t.end(nil)
}

func (t *timeout) Done() <-chan struct{} { return t.inner.Done() }

func (t *timeout) Err() error {
	err := t.inner.Err()
	if err != nil && context.Cause(t.inner) == errExpired {
		return context.DeadlineExceeded
	}
	return err
}

func (t *timeout) Value(key any) any {
	switch key.(type) {
	case observersKey:
		return &t.observer
	case timeoutKey:
		return t
	}
	return t.Context.Value(key)
}

// AfterFunc lets package context derive from t without a goroutine.
func (t *timeout) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(t.inner, f) }
