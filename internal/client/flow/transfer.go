package flow

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
)

// Controller holds the transfers of one client. The zero value is ready, and is safe for concurrent use.
type Controller struct {
	mu         sync.Mutex
	windows    map[windowKey]*window
	active     []*Transfer
	monitoring bool // the timer of check is running
	congestion congestion
	rates      rates
}

// Kind selects one of a disk's windows.
type Kind uint8

// The kinds of transfers.
const (
	Unlimited Kind = iota // it has no payload, or the disk's own queue admits it
	Read
	Write
)

// Request describes a transfer.
type Request struct {
	Node  string // the address
	Disk  eggs.DiskID
	Kind  Kind
	Bytes int64
}

// Transfer is one attempt of a request to a disk.
type Transfer struct {
	Request
	c      *Controller
	ctx    context.Context
	window *window
	share  *share
	node   *node
	turn   chan error // if it has to wait: nil once it is admitted, or the failure of the disk

	limit     atomic.Int64   // nanoseconds of silence after which the present step has stalled
	steps     atomic.Uint32  // calls of Expect
	handshake progress.Meter // of Dial

	// Guarded by c.mu.
	index    int // in c.active; -1 before its admission
	admitted time.Time
	watch
}

// Begin waits until the window admits a transfer. Meanwhile the progress of the disk counts as that of ctx. It fails
// when ctx is done, or with the error of an earlier transfer that has stalled. Otherwise End must be called.
func (c *Controller) Begin(ctx context.Context, r Request) (*Transfer, error) {
	t := &Transfer{Request: r, c: c, ctx: ctx, index: -1}
	owner := shareKey{UserOf(ctx), r.Bytes <= smallBytes}
	c.mu.Lock()
	t.window, t.node = c.windowOf(r.Disk, r.Kind), c.rates.of(r.Node)
	t.window.enqueue(t, owner)
	if c.admit(t.window); t.index >= 0 {
		c.mu.Unlock()
		return t, nil
	}
	t.turn = make(chan error, 1)
	c.mu.Unlock()
	select {
	case err := <-t.turn:
		return t, err
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.index >= 0 {
		c.remove(t)
	} else {
		t.window.withdraw(t)
	}
	return nil, ctx.Err()
}

// admit starts the transfers that a window allows. mu is held.
func (c *Controller) admit(w *window) {
	for t := w.next(); t != nil; t = w.next() {
		t.index, t.admitted = len(c.active), time.Now()
		c.active = append(c.active, t)
		c.rates.begin(t)
		c.startMonitor()
		if t.turn != nil {
			t.turn <- nil
		}
	}
}

// remove frees the place of an admitted transfer. mu is held.
func (c *Controller) remove(t *Transfer) {
	last := len(c.active) - 1
	c.active[t.index], c.active[last].index = c.active[last], t.index
	c.active[last], c.active = nil, c.active[:last]
	c.rates.end(t)
	t.window.release(t)
	c.admit(t.window)
}

// End ends a transfer with its result. If the disk is unresponsive, the transfers that wait for it fail too, instead of
// timing out one after the other.
func (t *Transfer) End(err error, unresponsive bool) {
	if err == nil {
		progress.Mark(t.ctx)
	}
	c, w, now := t.c, t.window, time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		w.moved, w.completed = now, now
		w.progressed, w.unresponsive = true, false
		w.adjust(t, now.Sub(t.admitted))
		c.rates.received(t, t.Bytes)
	case unresponsive:
		w.unresponsive = true
		for _, waiter := range w.waiters() {
			w.withdraw(waiter)
			waiter.turn <- err
		}
	}
	c.remove(t)
}

// Dial connects to the transfer's node. A full link loses the packets of new connections too, so the limit on silence
// is applied as for any other step. overloaded is as for Detach.
func (t *Transfer) Dial(limit time.Duration, dial func(context.Context) (net.Conn, error)) (
	conn net.Conn, overloaded bool, err error,
) {
	ctx, abort := context.WithCancelCause(t.handshake.Observe(progress.Isolate(t.ctx)))
	defer abort(nil)
	began := time.Now()
	t.handshake.Mark()
	t.Expect(limit)
	t.Attach(nil, func() { abort(os.ErrDeadlineExceeded) })
	conn, err = dial(ctx)
	if err != nil && context.Cause(ctx) == os.ErrDeadlineExceeded {
		err = fmt.Errorf("connect to %s: %w", t.Node, os.ErrDeadlineExceeded)
	}
	if overloaded = t.Detach(err) && t.ctx.Err() == nil && !errors.Is(err, eggs.Permission); err != nil {
		return nil, overloaded, err
	}
	stats, _ := progress.StatsOf(conn)
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	t.node.observeRTT(stats.MinRTT)
	if at, err := netip.ParseAddrPort(t.Node); err != nil || !at.Addr().IsLoopback() { // loopback loses nothing
		t.c.congestion.observePause(time.Since(began)-silentTrips*stats.RTT, time.Now())
	}
	return conn, false, nil
}

// AbortDials ends the attempts to connect to a node that has gone down.
func (c *Controller) AbortDials(address string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.active {
		if t.Node == address && t.conn == nil && t.abort != nil {
			t.abort()
		}
	}
}
