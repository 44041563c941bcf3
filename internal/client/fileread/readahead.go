package fileread

import (
	"context"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/erasure"
)

// Limits of read-ahead.
const (
	chunkSize       = 1 << 20   // bytes fetched at a time: a cell of the default policy
	windowMax       = 16        // chunks ahead of a sequential reader: about 10 ms of a fast network
	readAheadBudget = 96 << 20  // bytes of all readers of one client
	nearGap         = 512 << 10 // bytes between two reads of one sequential run, which threads may reorder
	largeRead       = 256 << 10 // a read of this size is assumed to be the kernel's read-ahead
	farGap          = 8 << 20   // nearGap for those: the kernel has twice 4 MiB in flight, in any order
	smallFile       = 256 << 10 // bytes: such a file is fetched whole at the first read
	runReads        = 3         // sequential reads that start read-ahead
	runBytes        = 256 << 10 // or sequential bytes that do

	wholeFile    = 4 << 20 // bytes: such a file is fetched whole at the first read, if files are being read whole
	wholeAfter   = 2       // consecutive files that were
	expectWindow = 8       // chunks that are fetched at once when a stream is announced
)

// readAhead is a reader's cache of prefetched chunks.
type readAhead struct {
	r     *Reader
	holes knownHoles

	mu     sync.Mutex
	chunks map[int64]*chunk // by index in the file
	high   int64            // end of the furthest read of this run
	reads  int              // of this run
	run    int64            // bytes of this run
	begun  int64            // furthest chunk that was fetched in this run; those before it are not fetched again
	total  int64            // bytes of all reads
	start  bool             // the first read was at offset 0
	used   time.Time
	began  time.Time // of this run
	closed bool
}

// chunk is one piece of the file, fetched or being fetched.
type chunk struct {
	ready chan struct{}
	err   error
	bytes []byte          // nil once it is freed
	buf   *erasure.Buffer // holds bytes, unless batch does
	batch *batch
	users int   // callers that wait or copy; guarded by mu
	taken int64 // bytes copied out
	gone  bool  // removed from the map; guarded by mu
}

// read reads len(p) bytes from off on, a chunk at a time, so that consumed chunks are freed early. It copies them to p
// or, if view is not nil, adds their locations to the view.
func (a *readAhead) read(ctx context.Context, p []byte, off int64, view *View) (n int, err error) {
	for n < len(p) && err == nil {
		part, at := p[n:min(len(p), n+chunkSize)], off+int64(n)
		if a.holes.has(ctx, a.r, at, int64(len(part))) {
			clear(part)
			view.own(part)
			n += len(part)
			continue
		}
		var k int
		k, err = a.step(ctx, part, at, view)
		n += k
	}
	return n, err
}

func (a *readAhead) step(ctx context.Context, p []byte, off int64, view *View) (int, error) {
	if !a.sequential(off, int64(len(p))) {
		n, ok := a.peek(p, off)
		var err error
		if !ok {
			n, err = a.r.readUncached(ctx, p, off, false)
		}
		view.own(p[:n])
		return n, err
	}
	n := 0
	for n < len(p) {
		at := off + int64(n)
		index := at / chunkSize
		c, fetch := a.hold(index)
		if c == nil { // the budget is exhausted
			k, err := a.r.readUncached(ctx, p[n:min(len(p), n+chunkSize)], at, false)
			view.own(p[n:][:k])
			n += k
			if err != nil {
				return n, err
			}
			continue
		}
		if fetch {
			a.prefetch(index + 1)
			a.fill(ctx, c, index)
		}
		select {
		case <-c.ready:
		case <-ctx.Done():
			a.release(index, c, 0)
			return n, rpc.TimeoutError(ctx, false, nil)
		}
		if err := c.err; err != nil {
			a.release(index, c, chunkSize)
			if c.batch != nil { // the chunk alone may be readable: one bad page spoils a whole block
				continue
			}
			return n, err
		}
		from := c.bytes[at-index*chunkSize:]
		from = from[:min(len(from), len(p)-n)]
		if view != nil {
			view.lend(from, a, index, c)
		} else {
			copy(p[n:], from)
			a.release(index, c, int64(len(from)))
		}
		n += len(from)
	}
	a.prefetch((off + int64(n)) / chunkSize)
	return n, nil
}

// sequential records a read and reports whether it continues a run.
func (a *readAhead) sequential(off, n int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.used = time.Now()
	if a.r.size <= smallFile {
		return a.r.size > eggs.PageSize || len(a.chunks) > 0
	}
	if a.total == 0 && off == 0 {
		a.start = true
		if n < a.r.size && a.r.size <= wholeFile && a.r.c.wholeReads.Load() >= wholeAfter {
			a.run, a.reads = a.r.size, runReads
		}
	}
	a.total += n
	near := int64(nearGap)
	if n >= largeRead {
		near = farGap
	}
	if off >= a.high-near && off <= a.high+near {
		a.run += n
		a.reads++
	} else {
		a.run, a.reads, a.high, a.begun = n, 1, 0, 0
	}
	if a.reads == 1 || a.began.IsZero() {
		a.began = a.used
	}
	a.high = max(a.high, off+n)
	return a.reads >= runReads || a.reads > 1 && a.run >= runBytes || n >= chunkSize
}

// expect starts a run at off with a wide window. A chunk that off is within is not fetched.
func (a *readAhead) expect(off int64) {
	first := (off + chunkSize - 1) / chunkSize
	a.mu.Lock()
	a.used, a.high, a.begun = time.Now(), off, first-1
	a.run, a.reads = (expectWindow-1)*chunkSize, 0
	if off == first*chunkSize {
		a.reads = runReads
	}
	a.mu.Unlock()
	a.prefetch(first)
}

// peek serves a read from one fetched chunk.
func (a *readAhead) peek(p []byte, off int64) (int, bool) {
	index := off / chunkSize
	a.mu.Lock()
	c := a.chunks[index]
	in := off - index*chunkSize
	if c == nil || !isClosed(c.ready) || c.err != nil || in+int64(len(p)) > int64(len(c.bytes)) {
		a.mu.Unlock()
		return 0, false
	}
	c.users++
	a.mu.Unlock()
	n := copy(p, c.bytes[in:])
	a.release(index, c, int64(n))
	return n, true
}

// hold returns a chunk for use, or nil when there is no memory for it. With fetch the caller must fill it.
func (a *readAhead) hold(index int64) (c *chunk, fetch bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.chunks[index]; c != nil {
		c.users++
		return c, false
	}
	c = a.newChunk(index)
	if c != nil {
		c.users++
	}
	return c, true
}

// newChunk makes an empty chunk if the budget allows it. mu is held.
func (a *readAhead) newChunk(index int64) *chunk {
	if a.closed {
		return nil
	}
	size := min(chunkSize, a.r.size-index*chunkSize)
	budget := &a.r.c.budget
	if budget.Add(-size) < 0 {
		budget.Add(size)
		return nil
	}
	c := &chunk{ready: make(chan struct{}), buf: erasure.NewBuffer(int(size))}
	c.bytes = c.buf.Bytes
	if a.chunks == nil {
		a.chunks = make(map[int64]*chunk)
	}
	a.chunks[index] = c
	a.begun = max(a.begun, index)
	return c
}

// fill fetches a chunk.
func (a *readAhead) fill(ctx context.Context, c *chunk, index int64) {
	_, c.err = a.r.readUncached(ctx, c.bytes, index*chunkSize, true)
	close(c.ready)
}

// prefetch starts to fetch what follows index, more for a longer run, and drops the chunks that the run has passed.
func (a *readAhead) prefetch(index int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	window := min(windowMax, a.run/chunkSize+1)
	for i := max(index, a.begun+1); i < index+window && i*chunkSize < a.r.size; i++ {
		if a.chunks[i] != nil {
			continue
		}
		if a.prefetchBatch(i) {
			break
		}
		c := a.newChunk(i)
		if c == nil {
			break
		}
		c.users++
		if !a.r.c.rpc.Go(func() {
			ctx, cancel := a.r.c.limit(a.r.ctx)
			defer cancel()
			a.fill(ctx, c, i)
			a.release(i, c, 0)
		}) {
			c.err = eggs.E("client.ReadAt", eggs.Canceled, "the client is closed")
			close(c.ready)
			c.users--
			a.drop(i, c)
			break
		}
	}
	low := (a.high - farGap) / chunkSize
	for i, c := range a.chunks {
		ahead := i - a.high/chunkSize
		if i < low || ahead > windowMax && (c.batch == nil || ahead > windowMax+batchChunks) {
			a.drop(i, c)
		}
	}
}

// release ends a use of a chunk. A chunk that failed or was read whole is dropped.
func (a *readAhead) release(index int64, c *chunk, taken int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c.users--
	c.taken += taken
	failed := isClosed(c.ready) && c.err != nil
	switch {
	case c.gone:
		a.free(c)
	case failed, c.taken >= int64(len(c.bytes)) && a.r.size > smallFile:
		a.drop(index, c)
	}
}

// drop takes a chunk out of the map. Its memory is freed with its last user. mu is held.
func (a *readAhead) drop(index int64, c *chunk) {
	delete(a.chunks, index)
	c.gone = true
	a.free(c)
}

// free releases the memory of a chunk that nobody uses. mu is held.
func (a *readAhead) free(c *chunk) {
	if c.users > 0 || c.bytes == nil {
		return
	}
	buf := c.buf
	c.bytes, c.buf = nil, nil
	if b := c.batch; b != nil {
		if b.left--; b.left > 0 {
			return
		}
		buf = b.buf
	}
	size := int64(len(buf.Bytes))
	buf.Release()
	a.r.c.budget.Add(size)
}

// clear drops everything, permanently, and records whether the file was read whole.
func (a *readAhead) clear() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if whole := &a.r.c.wholeReads; !a.closed && a.total > 0 && a.r.size <= wholeFile {
		if a.start && a.total >= a.r.size {
			whole.Store(min(whole.Load()+1, wholeAfter))
		} else {
			whole.Store(0)
		}
	}
	a.closed = true
	for i, c := range a.chunks {
		a.drop(i, c)
	}
}

// expire drops everything if nobody has read since that time, and the batches of a stream that has ended.
func (a *readAhead) expire(before time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	idle := !a.used.After(before)
	if idle {
		a.run, a.reads, a.begun = 0, 0, 0
	}
	for i, c := range a.chunks {
		if idle || c.batch != nil && a.run < batchRun {
			a.drop(i, c)
		}
	}
}
