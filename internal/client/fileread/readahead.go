package fileread

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
)

// Limits of fetching whole files.
const (
	smallFile  = 256 << 10 // bytes: such a file is fetched whole at the first read, and kept
	wholeFile  = 4 << 20   // bytes: such a file is fetched whole at the first read, if files are being read whole
	wholeAfter = 2         // consecutive files that were
)

// readAhead fetches what a reader's runs will read next, and keeps it until they have passed it.
type readAhead struct {
	r     *Reader
	holes knownHoles

	mu     sync.Mutex
	runs   runs
	chunks []*chunk  // they don't overlap
	start  bool      // the byte at offset 0 was read
	busy   int       // reads and fetches in progress
	used   time.Time // when the last of them ended
	closed bool
}

// piece is a part of a read.
type piece struct {
	p      []byte
	off    int64
	chunk  *chunk // has its bytes, and is referenced; nil: they are read from the disks
	stream bool   // see readMode
}

// read reads len(p) bytes from off on, chunkSize at a time, so that consumed chunks are freed early. It copies them to
// p or, if view is not nil, adds their locations to the view.
func (a *readAhead) read(caller context.Context, p []byte, off int64, view *View) (n int, err error) {
	for n < len(p) && err == nil {
		part, at := p[n:min(len(p), n+chunkSize)], off+int64(n)
		if a.holes.has(a.r, at, int64(len(part))) {
			clear(part)
			view.own(part)
			n += len(part)
			continue
		}
		pieces, unfilled := a.beginStep(part, at, off+int64(len(p)))
		if unfilled != nil {
			a.fill(caller, unfilled)
		}
		for i := 0; i < len(pieces) && err == nil; i++ {
			var k int
			k, err = a.readPiece(caller, &pieces[i], view)
			n += k
		}
		a.endStep(pieces)
	}
	return n, err
}

// beginStep records a part of a read that ends at readEnd, finds its bytes, and starts the read-ahead. The caller fills
// unfilled unless that is nil, and calls endStep.
func (a *readAhead) beginStep(p []byte, off, readEnd int64) (pieces []piece, unfilled *chunk) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.busy++
	n, size := int64(len(p)), a.r.size
	if size <= smallFile {
		if size > eggs.PageSize && len(a.chunks) == 0 {
			unfilled = a.newChunk(0, size, 0)
		}
		return a.split(p, off), unfilled
	}
	firstOfSeveral := len(a.runs.list) == 0 && off == 0 && n < size
	if firstOfSeveral && a.wholeCount().Load() >= wholeAfter {
		a.announce(0)
	}
	a.start = a.start || off == 0
	pieces = a.split(p, off)
	r := a.runs.record(off, n)
	if off+n == readEnd {
		r.reads++
	}
	for i := range pieces {
		pieces[i].stream = a.readsOn(r)
		if c := pieces[i].chunk; c != nil && !c.isReady() {
			a.extend(r)
		}
	}
	a.drop(func(c *chunk) bool { return !a.runs.need(c.from, c.to) })
	a.prefetch(r, max(r.horizon(n), min(readEnd, (off+maxWindow)/chunkSize*chunkSize)))
	return pieces, nil
}

// extend doubles the window of a run that has used all of it, and still has to wait. mu is held.
func (a *readAhead) extend(r *run) {
	if window := maxWindow + r.extension; r.window() == window {
		r.extension = min(r.extension+window, a.r.c.cfg.ExtraMemory/(readAheadBudget/maxWindow))
	}
}

// wholeCount returns the count of consecutive files that were read whole, among those of a similar size.
func (a *readAhead) wholeCount() *atomic.Int32 {
	if a.r.size <= wholeFile {
		return &a.r.c.wholeReads
	}
	return &a.r.c.wholeStreams
}

// split divides a read at the boundaries of chunks. mu is held.
func (a *readAhead) split(p []byte, off int64) (pieces []piece) {
	for len(p) > 0 {
		c, end := a.find(off, off+int64(len(p)))
		if c != nil {
			c.refs++
		}
		pieces = append(pieces, piece{p: p[:end-off], off: off, chunk: c})
		p, off = p[end-off:], end
	}
	return pieces
}

func (a *readAhead) endStep(pieces []piece) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, q := range pieces {
		if q.chunk != nil {
			a.unref(q.chunk)
		}
	}
	a.busy--
	a.used = time.Now()
}

// readPiece waits for a chunk without a deadline of its own, since the fetch has one that sees its progress. A view
// takes over the piece's reference.
func (a *readAhead) readPiece(caller context.Context, q *piece, view *View) (int, error) {
	ctx := a.r.ctx
	if c := q.chunk; c != nil {
		if c.isBatch() { // the wait counts towards the timeout of a second attempt
			var cancel func()
			ctx, cancel = c.moved.WithTimeout(ctx, a.r.c.cfg.Timeout)
			defer cancel()
		}
		if err := c.await(caller); err != nil {
			return 0, err
		}
		if c.err == nil {
			bytes := c.buf.Bytes[q.off-c.from:][:len(q.p)]
			if view == nil {
				return copy(q.p, bytes), nil
			}
			view.lend(bytes, a, c)
			q.chunk = nil
			return len(bytes), nil
		}
		if !c.isBatch() || ctx.Err() != nil { // a part of a batch may be readable: one bad page spoils a whole block
			return 0, c.err
		}
	}
	ctx, cancel := a.r.limit(ctx)
	defer cancel()
	defer context.AfterFunc(caller, cancel)()
	n, err := a.r.readUncached(ctx, q.p, q.off, readMode{stream: q.stream})
	view.own(q.p[:n])
	return n, err
}

// expect starts to fetch a stream that will be read from off on.
func (a *readAhead) expect(off int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.announce(off)
}

// announce is expect with mu held.
func (a *readAhead) announce(off int64) {
	r := a.runs.begin(off)
	r.announced = true
	a.used = time.Now()
	a.prefetch(r, r.horizon(0))
}

// prefetch starts to fetch a run up to an offset, as far as the budget allows. mu is held.
func (a *readAhead) prefetch(r *run, horizon int64) {
	for r.fetched < min(horizon, a.r.size) {
		missing, end := a.nextRange(r)
		if !missing {
			r.fetched = end
			continue
		}
		if b := &a.r.c.budget; r.fetched > r.end+maxWindow && b.free() < b.size/2 { // that half is for other runs
			return
		}
		c, later := a.newBatch(r, end)
		if c == nil && !later {
			c = a.newChunk(r.fetched, min(end, a.chunkEnd(r, horizon)), 0)
		}
		if c == nil {
			return
		}
		r.fetched = c.to
		c.stream = a.readsOn(r)
		a.startFill(c)
	}
}

// chunkEnd returns where a run's next chunk ends. A stream's chunks are whole cells, even beyond the horizon. Cells are
// rarely a power of two, and each would otherwise take a request for each chunk that it overlaps. While a data block is
// unavailable, they are whole stripes, so that no cell is fetched twice. mu is held.
func (a *readAhead) chunkEnd(r *run, horizon int64) int64 {
	s := a.r.cachedSpan(r.fetched)
	isStriped := s != nil && s.Size > chunkSize && s.Layout.Parity.D > 1 && s.Layout.CellSize <= chunkSize
	if !isStriped || r.window() < slowWindow {
		return min(horizon, (r.fetched/chunkSize+1)*chunkSize)
	}
	unit := int64(s.Layout.CellSize)
	blocks, stripe := a.r.c.blocks, s.Layout.StripeSize()
	if stripe <= r.window() && blocks.Degraded(s) && !blocks.Spinning(s) { // hard disks get batches instead
		unit = stripe
	}
	units := (r.fetched-s.Offset)/unit + max(chunkSize/unit, 1)
	return min(s.Offset+units*unit, s.End())
}

// nextRange reports whether the bytes after a run's read-ahead have to be fetched, and up to which offset that stays
// so. They don't if a chunk has them, or if their read has overtaken the run. mu is held.
func (a *readAhead) nextRange(r *run) (missing bool, end int64) {
	c, end := a.find(r.fetched, a.r.size)
	if c != nil {
		return false, end
	}
	for _, other := range a.runs.list {
		switch {
		case other.end <= r.fetched || !other.overtook(r):
		case other.start <= r.fetched:
			return false, other.end
		default:
			end = min(end, other.start)
		}
	}
	return true, end
}

// clear drops everything, permanently, and records whether the file was read whole.
func (a *readAhead) clear() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if whole := a.wholeCount(); !a.closed && a.runs.total > 0 {
		if a.start && a.runs.total >= a.r.size {
			whole.Store(min(whole.Load()+1, wholeAfter))
		} else {
			whole.Store(0)
		}
		if a.start && a.runs.total >= earlyRun && a.r.size > wholeFile {
			a.r.c.stopsEarly.Store(a.runs.total < a.r.size)
		}
	}
	a.closed = true
	a.drop(func(*chunk) bool { return true })
}

// idleSince reports whether no read and no fetch has been in progress since that time. A reader that waits for a slow
// link is not idle.
func (a *readAhead) idleSince(t time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.busy == 0 && !a.used.After(t)
}

// expire drops everything if the reader has been idle since that time. Otherwise it ends the runs that the reader has
// left since then.
func (a *readAhead) expire(before time.Time) {
	idle := a.idleSince(before)
	a.mu.Lock()
	defer a.mu.Unlock()
	if idle {
		a.runs.list = nil
	} else if a.busy > 0 || a.r.size <= smallFile {
		return
	}
	a.runs.expire(before)
	a.drop(func(c *chunk) bool { return !a.runs.need(c.from, c.to) })
}
