package fileread

import "time"

// A batch is a chunk that holds the rest of a span. A spinning disk then seeks once for a block, and not once for each
// of its cells.
const (
	maxBatch     = 32 << 20 // bytes: a span of the default policy
	batchRun     = 8 << 20  // bytes of a run after which it counts as a stream
	batchRate    = 4 << 20  // bytes/s of a stream: a slower one would wait too long for a batch's first byte
	batchReserve = 24 << 20 // bytes of the budget that batches leave to other chunks
)

func (c *chunk) isBatch() bool { return c.to-c.from > chunkSize }

// streaming reports whether the run should get batches.
func (r *run) streaming() bool {
	length := r.length()
	if r.announced && length > 0 {
		length += announcedWindow
	} else if r.start > 0 && length < maxBatch { // a batch must not multiply the cost of a partial read
		return false
	}
	return length >= batchRun && float64(length) >= batchRate*time.Since(r.began).Seconds()
}

// newBatch returns the run's next chunk as a batch that ends at limit or before, if it is a stream from spinning disks.
// With later, the run should wait for the memory of its previous batch. mu is held.
func (a *readAhead) newBatch(r *run, limit int64) (c *chunk, later bool) {
	if !r.streaming() {
		return nil, false
	}
	from := r.fetched
	s := a.r.cachedSpan(from)
	if s == nil || !a.r.c.blocks.Spinning(s) {
		return nil, false
	}
	if c := a.newChunk(from, min(from+maxBatch, s.End(), limit), batchReserve); c != nil {
		return c, false
	}
	previous, _ := a.find(from-1, from)
	return nil, previous != nil && previous.isBatch()
}
