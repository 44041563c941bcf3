package vfs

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
	read     []byteRange
}

// beginDrop precedes an invalidation, and returns the function that follows it.
func (r *refills) beginDrop(pages byteRange) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropping++
	r.dropped = true
	r.read = slices.DeleteFunc(r.read, func(x byteRange) bool { return pages.from <= x.from && x.to <= pages.to })
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.dropping--
	}
}

// noteRead precedes the read of the content.
func (r *refills) noteRead(pages byteRange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.dropped {
		return
	}
	if len(r.read) == maxRefills {
		r.read[1] = byteRange{min(r.read[0].from, r.read[1].from), max(r.read[0].to, r.read[1].to)}
		r.read = r.read[1:]
	}
	r.read = append(r.read, pages)
}

// noteWrite follows a write, and returns those of its pages that may lack it.
func (r *refills) noteWrite(pages byteRange) byteRange {
	r.mu.Lock()
	defer r.mu.Unlock()
	stale := byteRange{pages.to, pages.from}
	for _, x := range r.read {
		if from, to := max(x.from, pages.from), min(x.to, pages.to); from < to {
			stale = byteRange{min(stale.from, from), max(stale.to, to)}
		}
	}
	r.read, r.dropped = nil, r.dropping > 0
	return stale
}

// dropRefilled follows a write through the page cache. io must not be held.
func (f *file) dropRefilled(pages byteRange) {
	stale := f.inode.pages.refills.noteWrite(pages)
	if stale.from >= stale.to {
		return
	}
	dropped := make(chan struct{})
	go func() {
		defer close(dropped)
		f.fs.kernel.InvalidateRange(f.node, stale.from, stale.to-stale.from)
	}()
	select {
	case <-dropped:
	case <-time.After(maxRefillWait):
		f.inode.pages.refills.beginDrop(stale)() // it may still end during the next write
	}
}
