package blockd

import (
	"context"
	"os"
	"sync"
	"time"

	"eggsfs/eggs"
)

const (
	// maxAhead is the bytes of one disk's blocks that wait in the page cache for their streams: 32 blocks of the
	// default policy, or about a second of transfer. Further streams get only the pages that they ask for.
	maxAhead = 256 << 20
	// streamIdle is how long a block waits for the next request of its stream. A stream of 4+2 at 140 KiB/s is in time.
	streamIdle = 30 * time.Second
	// streamLinger is how long a block stays after its stream has passed it. A stream that reconstructs around a dead
	// disk reads each page twice.
	streamLinger = time.Second
	// rangePages is the unit in which recent remembers reads.
	rangePages = minDirectRead / pageSize
)

// pageState says what sweeps have done with a page of a block.
type pageState uint8

const (
	pageLoaded    pageState = 1 << iota // the cache did not have it, and the disk was asked
	pageTransient                       // it is loaded for its first use, and will be dropped
	pageUnsent                          // it is read ahead, and no request has asked for it yet
)

// sweptBlocks tracks the pages that sweeps bring into the page cache. It drops them after their first use, so that
// scans don't evict what is read often, and it bounds the read-ahead. It never drops a page that it found in the cache.
type sweptBlocks struct {
	mu      sync.Mutex
	blocks  map[sweptKey]*sweptBlock
	charged map[*service]int64 // bytes that count towards maxAhead
}

type sweptKey struct {
	s  *service
	id eggs.BlockID
	// size comes from the certificate, and has not been compared with the block's header.
	size uint32
}

// sweptBlock is a block that is being read, or that waits for its stream. It is guarded by sweptBlocks.mu.
type sweptBlock struct {
	pages    []pageState
	unsent   uint32 // pages with pageUnsent
	charged  int64  // its part of sweptBlocks.charged
	requests int    // in progress
	joins    int    // all requests so far
	streamed bool   // a stream has loaded pages
	disarm   func() // stops the timer of its expiry; may be nil
}

// swept serves all disks, as the page cache does.
var swept = sweptBlocks{blocks: map[sweptKey]*sweptBlock{}, charged: map[*service]int64{}}

func (w *sweep) key() sweptKey { return sweptKey{w.s, w.cert.Block, w.cert.Size} }

// join registers a request, and sets w.block. cached describes the pages [w.first, w.ahead). It lowers w.ahead to w.end
// if nothing is left to read ahead, or if the limit does not allow it.
func (t *sweptBlocks) join(w *sweep, cached []bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.blocks[w.key()]
	if b == nil {
		b = &sweptBlock{pages: make([]pageState, w.cert.Size/pageSize)}
		t.blocks[w.key()] = b
	} else if b.disarm != nil {
		b.disarm()
	}
	w.block = b
	b.requests++
	b.joins++
	missing := func(page uint32) bool { return !cached[page-w.first] && b.pages[page]&pageLoaded == 0 }
	for w.ahead > w.end && !missing(w.ahead-1) {
		w.ahead--
	}
	if bytes := int64(w.ahead-w.first) * pageSize; w.ahead > w.end && t.charged[w.s]+bytes <= maxAhead {
		t.charged[w.s] += bytes
		b.charged += bytes
	} else {
		w.ahead = w.end
	}
	b.mark(w, missing)
}

// mark records the pages that a request loads and sends.
func (b *sweptBlock) mark(w *sweep, missing func(page uint32) bool) {
	// Pages before the first whole range count with that range, so that adjacent requests have no range in common.
	firstRange := (w.first + rangePages - 1) / rangePages
	nextRange, firstUse := firstRange, true
	for page := w.first; page < w.ahead; page++ {
		state := &b.pages[page]
		if page < w.end && *state&pageUnsent != 0 {
			*state &^= pageUnsent
			b.unsent--
		}
		if !missing(page) {
			continue
		}
		if r := max(page/rangePages, firstRange); w.counts && r >= nextRange {
			// The complement keeps this apart from the entry that directBuffer makes for the same request.
			firstUse = recent.add(w.s.id, w.cert.Block, ^(r * rangePages))
			nextRange = r + 1
		}
		*state = pageLoaded
		if firstUse {
			*state |= pageTransient
		}
		if page >= w.end {
			*state |= pageUnsent
			b.unsent++
		}
		b.streamed = b.streamed || w.stream
	}
}

// leave undoes join. It returns the states of the block's pages if the caller must drop them now.
func (t *sweptBlocks) leave(w *sweep) []pageState {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := w.block
	b.requests--
	if b.requests > 0 {
		return nil
	}
	if !b.streamed {
		delete(t.blocks, w.key())
		return b.pages
	}
	wait := streamIdle
	if b.unsent <= (w.end-w.first)/2 { // nobody reads the padding at the end of a span
		wait = streamLinger
		t.refund(w)
	}
	joins := b.joins
	due, cancel := context.WithTimeout(w.server.ctx, wait)
	stop := context.AfterFunc(due, func() { t.expire(w, joins) })
	b.disarm = func() {
		stop()
		cancel()
	}
	return nil
}

// refund takes a request's block out of the count of its disk. mu is held.
func (t *sweptBlocks) refund(w *sweep) {
	t.charged[w.s] -= w.block.charged
	w.block.charged = 0
	if t.charged[w.s] == 0 {
		delete(t.charged, w.s)
	}
}

// expire drops the block of a finished request, unless another request has joined it since it had so many joins.
func (t *sweptBlocks) expire(w *sweep, joins int) {
	t.mu.Lock()
	idle := w.block.joins == joins
	if idle {
		t.refund(w)
		delete(t.blocks, w.key())
	}
	t.mu.Unlock()
	w.server.mu.RLock() // Close cancels the context under this lock, and then waits for the work
	defer w.server.mu.RUnlock()
	if idle && w.server.ctx.Err() == nil {
		w.s.spawn(w.dropExpired)
	}
}

// dropExpired opens the block's file again, since a waiting block holds no descriptor. If that fails, the block has
// been erased, or the kernel evicts its pages in time.
func (w *sweep) dropExpired() {
	if file, err := w.s.diskDir.OpenFile(nameOf(w.cert.Block), os.O_RDONLY); err == nil {
		w.s.dropPages(file, w.block.pages)
		file.Close()
	}
}

// dropPages removes the transient pages of a block from the page cache.
func (s *service) dropPages(file *os.File, pages []pageState) {
	for end := 0; end < len(pages); end++ {
		first := end
		for end < len(pages) && pages[end]&pageTransient != 0 {
			end++
		}
		if end > first {
			s.diskDir.UncacheRange(file, int64(first)*pageSize, int64(end-first)*pageSize)
		}
	}
}
