package blockio

import (
	"context"
	"slices"
	"time"

	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

// reconstruction is a range of some blocks of a span, computed from the same range of other blocks.
type reconstruction struct {
	want   []int
	from   uint32   // in each block
	blocks [][]byte // by position; includes the wanted blocks
	bufs   []*erasure.Buffer
	stream bool // the rest of the wanted blocks will be reconstructed soon
	// afterData says that SpanRead.dst has all its bytes, except for those of the wanted blocks.
	afterData bool
}

// newBuffer returns n bytes that release frees.
func (m *reconstruction) newBuffer(n uint32) []byte {
	buf := erasure.NewBuffer(int(n))
	m.bufs = append(m.bufs, buf)
	return buf.Bytes
}

// release frees the buffers. The blocks must not be used afterwards.
func (m *reconstruction) release() {
	for _, b := range m.bufs {
		b.Release()
	}
	m.bufs = nil
}

// reconstruct computes [from, to) of the wanted blocks from D others, which it reads in the given order. The caller
// must release the result, even after an error.
func (sr *SpanRead) reconstruct(ctx context.Context, want []int, from, to uint32, order []int) (
	*reconstruction, error,
) {
	result := &reconstruction{want: want}
	return result, sr.compute(ctx, result, from, to, order)
}

// compute fills a new reconstruction with [from, to) of its wanted blocks.
func (sr *SpanRead) compute(ctx context.Context, result *reconstruction, from, to uint32, order []int) error {
	result.from, to = erasure.PageRange(from, to-from)
	result.blocks = make([][]byte, len(sr.span.Certs))
	need, coded := int(sr.span.Layout.Parity.D), sr.span.Layout.Parity.D > 1
	if result.afterData && coded {
		need -= sr.reuseData(result, to)
		order = slices.DeleteFunc(order, func(b int) bool { return result.blocks[b] != nil })
	}
	if err := sr.collect(ctx, result, to, need, order); err != nil {
		return err
	}
	for _, b := range result.want {
		if result.blocks[b] == nil && coded { // a mirror becomes an alias
			result.blocks[b] = result.newBuffer(to - result.from)[:0]
		}
	}
	return erasure.Rebuild(sr.span.Layout, result.blocks, result.want)
}

// reuseData enters the data blocks whose bytes [result.from, to) are in dst, and returns their number.
func (sr *SpanRead) reuseData(result *reconstruction, to uint32) (found int) {
	for b := range int(sr.span.Layout.Parity.D) {
		if !slices.Contains(result.want, b) {
			result.blocks[b] = sr.part(sr.dst, b, result.from, int(to-result.from))
		}
		if result.blocks[b] != nil {
			found++
		}
	}
	return found
}

// blockResult is the result of reading one block.
type blockResult struct {
	block int
	bytes []byte
	err   error
}

// collect reads [result.from, to) of need blocks. When a read fails or is slow, it starts the next one. It returns
// when all reads have ended.
func (sr *SpanRead) collect(ctx context.Context, result *reconstruction, to uint32, need int, order []int) error {
	get, stop := context.WithCancelCause(ctx)
	results := make(chan blockResult, len(order))
	var asked []int // reads in progress
	ask := func(stream bool) {
		b := order[0]
		order, asked = order[1:], append(asked, b)
		buf := result.newBuffer(to - result.from)
		t := intoBuffer(buf, result.from)
		t.stream = stream
		go func() {
			err := sr.fetch(get, piece{b, result.from, to}, t)
			results <- blockResult{b, buf, err}
		}()
	}
	defer func() {
		stop(errLostHedge)
		for range asked {
			<-results
		}
	}()
	started, late, times := time.Now(), make(chan struct{}, 1), &sr.c.latency
	w := &timerEntry{due: func() { late <- struct{}{} }}
	sr.c.timer.add(w, sr.span.Certs[0].Block>>8, started.Add(times.minDelay()))
	defer w.remove()
	for need > 0 {
		for len(asked) < need && len(order) > 0 {
			ask(result.stream)
		}
		if len(asked) == 0 {
			return sr.tooFewBlocks(need)
		}
		select {
		case a := <-results:
			asked = slices.DeleteFunc(asked, func(b int) bool { return b == a.block })
			if a.err == nil {
				result.blocks[a.block] = a.bytes
				need--
			} else if ctx.Err() != nil {
				return rpc.TimeoutError(ctx, false, nil)
			}
		case <-late:
			if PriorityOf(ctx) != wire.BlockRequest_CLIENT {
				continue
			}
			wait := minHedgeDelay
			if len(order) > 0 {
				wait = sr.hedgeWait(piece{asked[0], result.from, to}, started, 1)
			}
			if wait == 0 {
				ask(false) // a hedge
				wait = minHedgeDelay
			}
			w.reschedule(wait)
		}
	}
	return nil
}

// order lists the candidates for a reconstruction, omitting blocks that have failed. others holds the blocks on avoided
// disks, followed by the wanted blocks.
func (sr *SpanRead) order(want []int) (good, others []int) {
	cluster := sr.c.rpc.Map()
	sr.mu.Lock()
	defer sr.mu.Unlock()
	for b := range sr.span.Certs {
		switch {
		case sr.bad[b] != nil || slices.Contains(want, b):
		case sr.avoided(cluster, b):
			others = append(others, b)
		default:
			good = append(good, b)
		}
	}
	for _, b := range want {
		if sr.bad[b] == nil {
			others = append(others, b)
		}
	}
	return good, others
}
