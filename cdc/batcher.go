package cdc

import (
	"runtime"
	"sync"
	"time"
)

// batcher sends items in batches, so that those that come together share the cost of one commit.
// Items that come while a batch is in flight wait for the next one. A batch that is not answered
// after nextBatchAfter no longer holds the next one up.
//
// The zero value is ready for use and delays no batch.
type batcher[T, R any] struct {
	// delay says how much longer a batch of n items, open since then, should wait for others. expected of them
	// have been announced.
	delay   func(n, expected int, since time.Time) time.Duration
	changed chan struct{} // holds a token when delay may have another answer

	mu       sync.Mutex
	waiting  []*request[T, R]
	expected int  // announced and not submitted yet
	sending  bool // a caller sends a batch, or has been signalled to send the next one
}

// setDelay makes batches wait for as long as delay says.
func (b *batcher[T, R]) setDelay(delay func(n, expected int, since time.Time) time.Duration) {
	b.delay, b.changed = delay, make(chan struct{}, 1)
}

// expect announces an item. It is then submitted as an expected one, or taken back with unexpect.
func (b *batcher[T, R]) expect() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expected++
}

// unexpect says that an announced item will not be submitted.
func (b *batcher[T, R]) unexpect() {
	b.mu.Lock()
	b.expected--
	b.mu.Unlock()
	notify(b.changed)
}

// request is one submitted item, and the caller who waits for its answer.
type request[T, R any] struct {
	item   T
	answer R
	err    error
	wake   chan bool // true: send the next batch; false: answered
}

// submit sends an item with the next batch and returns the answer to it. send takes at most limit items and
// returns an answer to each, or one error for all of them. The callers of submit take turns in calling it.
func (b *batcher[T, R]) submit(item T, expected bool, limit int, send func([]T) ([]R, error)) (R, error) {
	r := &request[T, R]{item: item}
	b.mu.Lock()
	b.waiting = append(b.waiting, r)
	if expected { // under the same lock: a batch could leave between the two changes
		b.expected--
	}
	first := !b.sending
	b.sending = true
	if !first {
		r.wake = make(chan bool, 1)
	}
	b.mu.Unlock()
	notify(b.changed)
	if first || <-r.wake {
		b.sendBatch(limit, send)
	}
	return r.answer, r.err
}

// sendBatch sends one batch. Its first item is the caller's.
func (b *batcher[T, R]) sendBatch(limit int, send func([]T) ([]R, error)) {
	b.awaitMore()
	runtime.Gosched() // lets callers that are about to submit do so
	b.mu.Lock()
	n := min(len(b.waiting), limit)
	batch := b.waiting[:n:n]
	b.waiting = b.waiting[n:]
	b.mu.Unlock()
	items := make([]T, n)
	for i, r := range batch {
		items[i] = r.item
	}
	var once sync.Once
	next := func() { once.Do(b.startNext) }
	late := time.AfterFunc(nextBatchAfter, next)
	answers, err := send(items)
	late.Stop()
	for i, r := range batch {
		if r.err = err; err == nil {
			r.answer = answers[i]
		}
		if i > 0 {
			r.wake <- false
		}
	}
	next()
}

// awaitMore waits for as long as delay says.
func (b *batcher[T, R]) awaitMore() {
	if b.delay == nil {
		return
	}
	for since := time.Now(); ; {
		b.mu.Lock()
		n, expected := len(b.waiting), b.expected
		b.mu.Unlock()
		d := b.delay(n, expected, since)
		if d <= 0 {
			return
		}
		over := time.NewTimer(d)
		select {
		case <-b.changed:
		case <-over.C:
		}
		over.Stop()
	}
}

// startNext has the first waiting caller send the next batch, if there is one.
func (b *batcher[T, R]) startNext() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sending = len(b.waiting) > 0; b.sending {
		b.waiting[0].wake <- true
	}
}
