package vfs

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
)

// minCancelAge is longer than a mount that runs takes to answer most recalls.
const minCancelAge = time.Second

// leaseWaits are the requests that wait for a lease.
type leaseWaits struct {
	mu    sync.Mutex
	all   []*leaseWait
	added chan struct{} // closed by the next add; nil: nobody waits
}

type leaseWait struct {
	node   eggs.InodeID
	pages  byteRange
	thread uint32
	cancel func() // may be nil
	since  time.Time
}

// add records a request until the function that it returns is called.
func (t *leaseWaits) add(w *leaseWait) (remove func()) {
	w.since = time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(t.all, w)
	if t.added != nil {
		close(t.added)
		t.added = nil
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.all = slices.DeleteFunc(t.all, func(x *leaseWait) bool { return x == w })
	}
}

// lockedIn returns the parts of a node's range that waiting requests may have locked, in order. added is closed when
// another request begins to wait.
func (t *leaseWaits) lockedIn(node eggs.InodeID, r byteRange) (locked []byteRange, added <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.all {
		part := byteRange{max(r.from, w.pages.from), min(r.to, w.pages.to)}
		if w.node == node && part.from < part.to {
			locked = append(locked, part)
		}
	}
	slices.SortFunc(locked, func(a, b byteRange) int { return cmp.Compare(a.from, b.from) })
	if t.added == nil {
		t.added = make(chan struct{})
	}
	return locked, t.added
}

func (t *leaseWaits) any() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.all) > 0
}

// CancelLeaseWaits fails the requests of some threads that have waited for another mount for a while. They have changed
// nothing yet. A thread of another pid namespace is 0.
func (fs *FS) CancelLeaseWaits(of func(thread uint32) bool) {
	fs.leaseWaits.mu.Lock()
	all := slices.Clone(fs.leaseWaits.all)
	fs.leaseWaits.mu.Unlock()
	for _, w := range all {
		if w.cancel != nil && time.Since(w.since) >= minCancelAge && of(w.thread) {
			w.cancel()
		}
	}
}
