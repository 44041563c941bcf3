package rpc

import (
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// NoTimeout is the Config.Timeout of a client that waits for the cluster without limit.
const NoTimeout = 100 * 365 * 24 * time.Hour

// How long a call has retried before it counts as stalled, and before that is logged.
const (
	stalledAfter = time.Second      // a leader change takes less
	logWaitAfter = 30 * time.Second // a client with the default timeout fails then
)

// waits counts the calls that have been retrying for long.
type waits struct {
	stalled atomic.Int64
	kind    atomic.Uint32 // of the last failed attempt

	mu     sync.Mutex
	logged int       // calls that have waited for logWaitAfter
	since  time.Time // when the first of them began to wait
}

// Wait tracks one call that is retried. Its zero value is a call that has not failed yet.
type Wait struct {
	c               *Client
	since           time.Time
	stalled, logged bool
}

// Hard reports whether calls wait without limit.
func (c *Client) Hard() bool { return c.cfg.Timeout >= NoTimeout }

// Stalled reports whether some call has been retrying for a second or more.
func (c *Client) Stalled() bool { return c.waits.stalled.Load() > 0 }

// StallKind returns the kind of error with which the last attempt of a call has failed.
func (c *Client) StallKind() eggs.Kind { return eggs.Kind(c.waits.kind.Load()) }

// Retrying records that an attempt of a call has failed. A client that waits without limit logs one warning, however
// many calls wait. w.End must be called when the call returns.
func (c *Client) Retrying(w *Wait, cause error) {
	if w.c == nil {
		w.c, w.since = c, time.Now()
	}
	c.waits.kind.Store(uint32(eggs.KindOf(cause)))
	waited := time.Since(w.since)
	if !w.stalled && waited >= stalledAfter {
		w.stalled = true
		c.waits.stalled.Add(1)
	}
	if w.logged || waited < logWaitAfter || !c.Hard() {
		return
	}
	w.logged = true
	c.waits.mu.Lock()
	defer c.waits.mu.Unlock()
	if c.waits.logged++; c.waits.logged == 1 {
		c.waits.since = w.since
		c.cfg.Logger.Warn("waiting for the cluster", "waited", waited.Round(time.Second), "err", cause)
	}
}

// End records that the call has returned.
func (w *Wait) End() {
	if w.stalled {
		w.c.waits.stalled.Add(-1)
	}
	if !w.logged {
		return
	}
	all := &w.c.waits
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.logged--; all.logged == 0 {
		w.c.cfg.Logger.Info("no longer waiting for the cluster", "waited", time.Since(all.since).Round(time.Second))
	}
}
