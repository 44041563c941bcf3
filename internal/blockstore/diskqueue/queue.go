package diskqueue

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// Priority is the class of a request. A lower value goes first.
type Priority uint8

// The priorities, with the values that they have on the wire.
const (
	Client Priority = iota
	Repair
	Scrub
)

// busyShare is the part of its rate that a class gets while higher ones keep the disk busy.
var busyShare = [...]float64{Repair: 0.5, Scrub: 0.75}

const (
	// burst is how much unused rate a class can save. It absorbs timers that fire late.
	burst = 250 * time.Millisecond
	// maxWaiting is how many requests of one class may wait. Each holds a connection.
	maxWaiting = 512
	// maxSweeps is how many admitted requests of one class may be in Sweep before no more are admitted. They hold
	// request slots, and would pile up on a disk that is slower than its rate.
	maxSweeps = 4
)

// Queue schedules the requests of one disk. It is safe for concurrent use.
type Queue struct {
	classes [Scrub + 1]class
}

type class struct {
	active   atomic.Int32 // requests between Begin and End
	waiting  atomic.Int32 // requests in Wait
	yielding atomic.Bool  // the first of them waits only for higher classes
	rate     atomic.Pointer[Rate]
	wake     chan struct{} // for the first waiting request
	sweeping chan struct{} // holds a token of the request whose turn it is: see Sweep
	sweeps   atomic.Int32  // requests that have the turn, or wait for it

	first chan struct{} // holds a token of the first waiting request, and guards paid
	paid  time.Time     // until when admitted requests have used up the rate
}

// New returns a queue without limits.
func New() *Queue {
	q := &Queue{}
	for i := range q.classes {
		c := &q.classes[i]
		c.first, c.wake = make(chan struct{}, 1), make(chan struct{}, 1)
		c.sweeping = make(chan struct{}, 1)
		c.rate.Store(&Rate{})
	}
	return q
}

// SetRate sets the rate of Repair or Scrub. It also applies to requests that are waiting.
func (q *Queue) SetRate(p Priority, r Rate) {
	q.classes[p].rate.Store(&r)
	q.classes[p].signal()
}

// Begin records that a request uses the disk, until End.
func (q *Queue) Begin(p Priority) { q.classes[p].active.Add(1) }

// End records that a request is over.
func (q *Queue) End(p Priority) {
	if q.classes[p].active.Add(-1) > 0 {
		return
	}
	for lower := p + 1; lower <= Scrub; lower++ {
		if c := &q.classes[lower]; c.yielding.Load() {
			c.signal()
		}
	}
}

func (c *class) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Wait returns when a request may begin. Kinds: Canceled, and Busy if too many are waiting.
func (q *Queue) Wait(ctx context.Context, p Priority, cost Cost) error {
	const op = "diskqueue.Wait"
	if p == Client {
		return nil
	}
	c := &q.classes[p]
	defer c.waiting.Add(-1)
	if c.waiting.Add(1) > maxWaiting {
		return eggs.E(op, eggs.Busy, fmt.Sprintf("%d background requests are waiting", maxWaiting))
	}
	select {
	case c.first <- struct{}{}:
	case <-ctx.Done():
		return &eggs.Error{Op: op, Kind: eggs.Canceled, Err: ctx.Err()}
	}
	defer func() {
		c.yielding.Store(false)
		<-c.first
	}()
	for c.sweeps.Load() >= maxSweeps {
		select {
		case <-c.wake:
		case <-ctx.Done():
			return &eggs.Error{Op: op, Kind: eggs.Canceled, Err: ctx.Err()}
		}
	}
	if oldest := time.Now().Add(-burst); c.paid.Before(oldest) {
		c.paid = oldest
	}
	for {
		due := q.due(p, cost)
		wait := time.Until(due)
		if wait <= 0 {
			c.paid = due
			return nil
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-c.wake:
			timer.Stop()
		case <-ctx.Done():
			timer.Stop()
			return &eggs.Error{Op: op, Kind: eggs.Canceled, Err: ctx.Err()}
		}
	}
}

// Sweep waits for the turn to give a hard disk a long read, which lasts until release is called. Repair and Scrub have
// one turn each, and clients need none. Kind: Canceled.
func (q *Queue) Sweep(ctx context.Context, p Priority) (release func(), err error) {
	if p == Client {
		return func() {}, nil
	}
	c := &q.classes[p]
	c.sweeps.Add(1)
	leave := func() {
		c.sweeps.Add(-1)
		c.signal()
	}
	select {
	case c.sweeping <- struct{}{}:
		return func() {
			<-c.sweeping
			leave()
		}, nil
	case <-ctx.Done():
		leave()
		return nil, &eggs.Error{Op: "diskqueue.Sweep", Kind: eggs.Canceled, Err: ctx.Err()}
	}
}

// due returns when the first waiting request of a class may begin, as far as is known now.
func (q *Queue) due(p Priority, cost Cost) time.Time {
	c := &q.classes[p]
	takes := c.rate.Load().Duration(cost)
	due := c.paid.Add(takes)
	if time.Now().Before(due) {
		return due
	}
	c.yielding.Store(true) // before the check, so that no End is missed
	for higher := range p {
		if h := &q.classes[higher]; h.active.Load() > 0 || h.waiting.Load() > 0 {
			return c.paid.Add(time.Duration(float64(takes) / busyShare[p]))
		}
	}
	return due
}
