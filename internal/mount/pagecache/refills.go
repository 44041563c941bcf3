package pagecache

import (
	"slices"
	"sync"
	"time"
)

// The kernel copies a write into a valid page, unlocks that, and only then sends the request. If the page is dropped
// and read again before the mount has applied the write, it stays in the cache without it. A wait for a lease makes
// that likely.

const (
	// maxRefills is how many reads are remembered separately. Older ones are merged, which drops more pages.
	maxRefills = 256
	// maxRefillWait is how long a write waits for its pages to be dropped. It takes microseconds, unless the write has
	// locked a page itself, which then has no stale content.
	maxRefillWait = 100 * time.Millisecond
)

// refills records the pages of a node that were read after a drop, since the last write. The kernel sends one write of
// a file at a time.
type refills struct {
	mu       sync.Mutex
	dropping int
	dropped  bool
	read     []Range
}

// beginDrop precedes an invalidation, and returns the function that follows it.
func (r *refills) beginDrop(pages Range) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropping++
	r.dropped = true
	r.read = slices.DeleteFunc(r.read, func(x Range) bool { return pages.From <= x.From && x.To <= pages.To })
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.dropping--
	}
}

// Reading precedes the read of the content for some pages.
func (n *Node) Reading(pages Range) {
	r := &n.refills
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.dropped {
		return
	}
	if len(r.read) == maxRefills {
		r.read[1] = Range{min(r.read[0].From, r.read[1].From), max(r.read[0].To, r.read[1].To)}
		r.read = r.read[1:]
	}
	r.read = append(r.read, pages)
}

// noteWrite follows a write, and returns those of its pages that may lack it.
func (r *refills) noteWrite(pages Range) Range {
	r.mu.Lock()
	defer r.mu.Unlock()
	stale := Range{pages.To, pages.From}
	for _, x := range r.read {
		if from, to := max(x.From, pages.From), min(x.To, pages.To); from < to {
			stale = Range{min(stale.From, from), max(stale.To, to)}
		}
	}
	r.read, r.dropped = nil, r.dropping > 0
	return stale
}

// Wrote follows a write through the page cache.
func (n *Node) Wrote(pages Range) {
	n.tail.fill(0)
	stale := n.refills.noteWrite(pages)
	if stale.From < stale.To && !n.dropBriefly(stale) {
		n.refills.beginDrop(stale)() // it may still end during the next write
	}
}

// dropBriefly drops pages, and reports whether that has ended within maxRefillWait.
func (n *Node) dropBriefly(pages Range) bool {
	dropped := make(chan struct{})
	go func() {
		defer close(dropped)
		n.cache.Kernel.InvalidateRange(n.id, pages.From, pages.To-pages.From)
	}()
	select {
	case <-dropped:
		return true
	case <-time.After(maxRefillWait):
		return false
	}
}
