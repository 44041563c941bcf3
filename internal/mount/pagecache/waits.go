package pagecache

import (
	"cmp"
	"os"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
)

// Range is the bytes from From to To - 1.
type Range struct{ From, To int64 }

// PagesOf returns the whole pages that have a range of bytes.
func PagesOf(from, to int64) Range {
	page := int64(os.Getpagesize())
	if to > writelease.End-page {
		return Range{from &^ (page - 1), writelease.End}
	}
	return Range{from &^ (page - 1), (to + page - 1) &^ (page - 1)}
}

// All is the range of all bytes.
var All = Range{0, writelease.End}

// While a changeable file is open for reading and writing, the kernel caches only pages that the lease covers. So a
// mount drops pages before it gives up their bytes. The kernel's invalidation waits for locked pages, and a request
// keeps its pages locked while it waits for a lease, perhaps for the mount that is waiting for this invalidation.

// maxDropWait is how long a recall waits for an invalidation while requests of this mount wait for leases. These may
// hold it up in ways that the mount cannot see: by the kernel's queue, by a truncation, or before Linux 5.11 by all
// pages of a write.
const maxDropWait = time.Second

// RangeLost drops the pages of bytes that the lease no longer covers. It does not wait for those of requests that
// wait for a lease: a locked page has no valid content yet.
func (n *Node) RangeLost(bytes Range) {
	r, waits := PagesOf(bytes.From, bytes.To), &n.cache.Waits
	limit := time.NewTicker(maxDropWait)
	defer limit.Stop()
	var skipped []Range
	var dropped <-chan struct{}
	for {
		locked, added := waits.LockedIn(n.id, r)
		if dropped == nil || len(locked) > 0 && !slices.Equal(locked, skipped) {
			skipped, dropped = locked, n.startDrop(r, locked)
		}
		select {
		case <-dropped:
			return
		case <-n.cache.Context.Done():
			return
		case <-added:
		case <-limit.C:
			if waits.any() {
				n.suspect.Store(true) // the next open, lock, fsync or close waits
				return
			}
		}
	}
}

// startDrop drops a range of pages in the background. The channel is closed when all but the locked ones are dropped.
func (n *Node) startDrop(r Range, locked []Range) <-chan struct{} {
	drop := func(from, to int64) {
		if from < to {
			defer n.refills.beginDrop(Range{from, to})()
			n.cache.Kernel.InvalidateRange(n.id, from, to-from)
		}
	}
	for _, part := range locked {
		go drop(part.From, part.To)
	}
	dropped := make(chan struct{})
	go func() {
		defer close(dropped)
		at := r.From
		for _, part := range locked {
			drop(at, part.From)
			at = max(at, part.To)
		}
		drop(at, r.To)
		if err := n.cache.AwaitWriteback(n); err != nil {
			n.cache.Log.Warn("another mount may miss changes of a mapped file", "inode", n.id, "err", err)
		}
	}()
	return dropped
}

// MinCancelAge is longer than a mount that runs takes to answer most recalls.
const MinCancelAge = time.Second

// Waits are the requests that wait for a lease.
type Waits struct {
	mu    sync.Mutex
	all   []*leaseWait
	added chan struct{} // closed by the next add; nil: nobody waits
}

type leaseWait struct {
	node   eggs.InodeID
	pages  Range
	thread uint32
	cancel func() // may be nil
	since  time.Time
}

// Add records a request until the function that it returns is called.
func (t *Waits) Add(node eggs.InodeID, locked Range, thread uint32, cancel func()) (remove func()) {
	w := &leaseWait{node, locked, thread, cancel, time.Now()}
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

// LockedIn returns the parts of a node's range that waiting requests may have locked, in order. added is closed when
// another request begins to wait.
func (t *Waits) LockedIn(node eggs.InodeID, r Range) (locked []Range, added <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.all {
		part := Range{max(r.From, w.pages.From), min(r.To, w.pages.To)}
		if w.node == node && part.From < part.To {
			locked = append(locked, part)
		}
	}
	slices.SortFunc(locked, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	if t.added == nil {
		t.added = make(chan struct{})
	}
	return locked, t.added
}

func (t *Waits) any() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.all) > 0
}

// Cancel fails the requests of some threads that have waited for another mount for a while. They have changed
// nothing yet. A thread of another pid namespace is 0.
func (t *Waits) Cancel(of func(thread uint32) bool) {
	t.mu.Lock()
	all := slices.Clone(t.all)
	t.mu.Unlock()
	for _, w := range all {
		if w.cancel != nil && time.Since(w.since) >= MinCancelAge && of(w.thread) {
			w.cancel()
		}
	}
}
