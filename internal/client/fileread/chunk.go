package fileread

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/progress"
)

// chunkSize is the bytes that are fetched at a time, except in a batch: a cell of the default policy.
const chunkSize = 1 << 20

// chunk is a range of the file in memory, fetched or being fetched.
type chunk struct {
	from, to int64
	stream   bool // see readMode
	buf      *erasure.Buffer
	moved    progress.Meter // of its fetch
	ready    chan struct{}  // closed when buf is filled, or err is set
	err      error
	refs     int // readAhead.chunks, its fetch, and each read that uses it; guarded by readAhead.mu
}

func (c *chunk) isReady() bool {
	select {
	case <-c.ready:
		return true
	default:
		return false
	}
}

// await waits until the chunk is ready, or ctx ends.
func (c *chunk) await(ctx context.Context) error {
	select {
	case <-c.ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// newChunk adds a chunk that the caller must fill. It returns nil unless reserve bytes of the budget stay free. mu is
// held.
func (a *readAhead) newChunk(from, to, reserve int64) *chunk {
	if a.closed || !a.r.c.budget.take(a.r.user, to-from, reserve) {
		return nil
	}
	c := &chunk{from: from, to: to, buf: erasure.NewBuffer(int(to - from)), ready: make(chan struct{}), refs: 2}
	a.chunks = append(a.chunks, c)
	a.busy++
	return c
}

// find returns the chunk that holds the byte at from, or nil, and up to which offset before to that stays so. mu is
// held.
func (a *readAhead) find(from, to int64) (*chunk, int64) {
	for _, c := range a.chunks {
		if c.from > from {
			to = min(to, c.from)
		} else if c.to > from {
			return c, min(to, c.to)
		}
	}
	return nil, to
}

// fill fetches a chunk, with one request for each block. If the caller gives up, the fetch goes on in the background,
// since other reads may be waiting for the chunk.
func (a *readAhead) fill(caller context.Context, c *chunk) {
	ctx, cancel := a.r.limit(c.moved.Observe(a.r.ctx))
	defer cancel()
	defer context.AfterFunc(caller, cancel)()
	_, err := a.r.readUncached(ctx, c.buf.Bytes, c.from, readMode{padded: true, stream: c.stream})
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil && caller.Err() != nil {
		a.startFill(c)
		return
	}
	a.finish(c, err)
}

// startFill fetches a chunk in the background. mu is held.
func (a *readAhead) startFill(c *chunk) {
	if !a.r.c.rpc.Go(func() { a.fill(context.Background(), c) }) {
		a.finish(c, eggs.E("client.ReadAt", eggs.Canceled, "the client is closed"))
	}
}

// finish ends the fetch of a chunk. Only the reads that are already waiting see its error. mu is held.
func (a *readAhead) finish(c *chunk, err error) {
	c.err = err
	close(c.ready)
	if err != nil {
		a.drop(func(other *chunk) bool { return other == c })
	}
	a.unref(c)
	a.busy--
	a.used = time.Now()
}

// drop removes chunks. The reads that use them are not affected. mu is held.
func (a *readAhead) drop(unwanted func(*chunk) bool) {
	a.chunks = slices.DeleteFunc(a.chunks, func(c *chunk) bool {
		if !unwanted(c) {
			return false
		}
		a.unref(c)
		return true
	})
}

// unref frees a chunk with its last reference. mu is held.
func (a *readAhead) unref(c *chunk) {
	c.refs--
	if c.refs == 0 {
		c.buf.Release()
		a.r.c.budget.release(a.r.user, c.to-c.from)
	}
}

// release ends a read's use of a chunk.
func (a *readAhead) release(c *chunk) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unref(c)
}
