package fileread

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
)

// Limits of batches.
const (
	batchChunks  = 32       // at most: a span of the default policy
	batchRun     = 8 << 20  // sequential bytes after which a reader counts as a stream
	batchRate    = 4 << 20  // bytes/s of a stream: a slower network might not deliver two batches within a timeout
	batchReserve = 24 << 20 // bytes of the budget that batches leave to single chunks
)

// batch is the memory of consecutive chunks that are fetched with one request for each block. A spinning disk then
// seeks once for a block, and not once for each of its cells.
type batch struct {
	buf  *erasure.Buffer
	left int // chunks that are not freed; guarded by readAhead.mu
}

// streaming reports whether the reader should get batches. mu is held.
func (a *readAhead) streaming() bool {
	return a.run >= batchRun && float64(a.run) >= batchRate*time.Since(a.began).Seconds()
}

// prefetchBatch starts to fetch the rest of a span from a chunk on, if the span is on spinning disks. It returns false
// if the chunk is to be fetched alone. With true it may have left it for later. mu is held.
func (a *readAhead) prefetchBatch(first int64) bool {
	r, off := a.r, first*chunkSize
	if a.closed || !a.streaming() {
		return false
	}
	s := r.cachedSpan(off)
	if s == nil || !r.c.blocks.Spinning(s) {
		return false
	}
	n := int64(1)
	for n < batchChunks && off+n*chunkSize < min(s.End(), r.size) && a.chunks[first+n] == nil {
		n++
	}
	if n == 1 {
		return false
	}
	size := min(n*chunkSize, r.size-off)
	if r.c.budget.Add(-size) < batchReserve {
		r.c.budget.Add(size)
		previous := a.chunks[first-1]
		return previous != nil && previous.batch != nil // its memory will be free soon
	}
	b := &batch{buf: erasure.NewBuffer(int(size)), left: int(n)}
	if a.chunks == nil {
		a.chunks = make(map[int64]*chunk)
	}
	chunks, ready := make([]*chunk, n), make(chan struct{})
	for i := range n {
		bytes := b.buf.Bytes[i*chunkSize : min((i+1)*chunkSize, size)]
		chunks[i] = &chunk{ready: ready, bytes: bytes, batch: b, users: 1}
		a.chunks[first+i] = chunks[i]
	}
	a.begun = max(a.begun, first+n-1)
	finish := func(err error) {
		for i, c := range chunks {
			c.err = err
			if c.users--; c.gone {
				a.free(c)
			} else if err != nil {
				a.drop(first+int64(i), c)
			}
		}
		close(ready)
	}
	if !r.c.rpc.Go(func() {
		ctx, cancel := r.c.limit(r.ctx)
		defer cancel()
		err := r.readWhole(ctx, b.buf.Bytes, off)
		a.mu.Lock()
		defer a.mu.Unlock()
		finish(err)
	}) {
		finish(eggs.E("client.ReadAt", eggs.Canceled, "the client is closed"))
	}
	return true
}

// readWhole is readUncached with one read for each span.
func (r *Reader) readWhole(ctx context.Context, p []byte, off int64) error {
	_, err := r.readParts(ctx, p, off, true, int64(len(p)))
	return err
}
