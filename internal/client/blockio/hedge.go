package blockio

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/flow"
	"eggsfs/wire"
)

// errLostHedge is the cause with which a read is canceled when other disks were faster.
var errLostHedge = errors.New("other disks were faster")

// hedge is the backup for a slow read of a piece: a reconstruction from other blocks of the stripe, or another replica.
type hedge struct {
	sr            *SpanRead
	ctx           context.Context
	piece         piece
	started       time.Time
	cancelPrimary context.CancelCauseFunc // cancels the primary read

	entry timerEntry

	mu   sync.Mutex
	over bool               // the primary read has ended
	stop context.CancelFunc // cancels the reconstruction
	done chan struct{}      // closed when the reconstruction has ended; nil: none was started

	large bool // it holds latencies.largeHedge

	// Set before done is closed.
	result *reconstruction
	err    error
}

// hedgedGet reads a piece from its disk into dst. If the disk is slow, it also reconstructs the piece, and the first
// result wins. Both have ended when it returns, since the primary read writes directly to dst.
func (sr *SpanRead) hedgedGet(ctx context.Context, q piece) error {
	t := target{
		buffer: func(at uint32, n int) []byte { return sr.dest(q.block, at, n) },
		copy:   func(at uint32, pages []byte) { sr.scatter(q.block, at, pages) },
	}
	if sr.pageSums != nil {
		t.verified = func(at uint32, sums []byte) { sr.keepSums(q.block, at, sums) }
	}
	if sr.span.Layout.Parity.P == 0 || PriorityOf(ctx) != wire.BlockRequest_CLIENT {
		return sr.get(ctx, q, t)
	}
	primary, cancelPrimary := context.WithCancelCause(ctx)
	defer cancelPrimary(nil)
	h := &hedge{sr: sr, ctx: ctx, piece: q, started: time.Now(), cancelPrimary: cancelPrimary}
	h.entry.due = h.start
	sr.c.timer.add(&h.entry, sr.span.Certs[q.block].Block>>8, h.started.Add(sr.c.latency.minDelay()))
	err := sr.get(primary, q, t)
	h.entry.remove()
	return h.end(err)
}

// start runs the reconstruction if the hedge delay has passed and the budget allows it. Otherwise it reschedules
// itself.
func (h *hedge) start() {
	h.mu.Lock()
	if h.over {
		h.mu.Unlock()
		return
	}
	want := []int{h.piece.block}
	others, _ := h.sr.order(want)
	need := int(h.sr.span.Layout.Parity.D)
	wait := minHedgeDelay
	if len(others) >= need && h.reserve(need) {
		wait = h.sr.hedgeWait(h.piece, h.started, need)
	}
	if wait > 0 {
		h.unreserve()
		h.entry.reschedule(wait)
		h.mu.Unlock()
		return
	}
	ctx, stop := context.WithCancel(h.ctx)
	h.stop, h.done = stop, make(chan struct{})
	h.mu.Unlock()
	defer close(h.done)
	h.sr.c.count.hedged.Add(1)
	if h.result, h.err = h.sr.reconstruct(ctx, want, h.piece.from, h.piece.to, others); h.err == nil {
		h.cancelPrimary(errLostHedge)
	}
}

// reserve reports whether there is memory for a reconstruction from so many blocks.
func (h *hedge) reserve(blocks int) bool {
	if blocks*int(h.piece.to-h.piece.from) <= largeHedge {
		return true
	}
	h.large = h.sr.c.latency.largeHedge.CompareAndSwap(false, true)
	return h.large
}

func (h *hedge) unreserve() {
	if h.large {
		h.large = false
		h.sr.c.latency.largeHedge.Store(false)
	}
}

// end is called with the result of the primary read, and returns the result of the hedged read.
func (h *hedge) end(err error) error {
	h.mu.Lock()
	h.over = true
	done := h.done
	h.mu.Unlock()
	if done == nil {
		return err
	}
	if err == nil {
		h.stop()
	}
	<-done
	h.stop()
	defer h.unreserve()
	defer h.result.release()
	if err == nil || h.err != nil {
		return err
	}
	h.sr.place(h.result)
	return nil
}

// hedgeWait returns how much longer to wait for a piece before reading more blocks. If it returns 0, it has charged
// them to the budget.
func (sr *SpanRead) hedgeWait(q piece, started time.Time, more int) time.Duration {
	c := sr.c
	waited, limit := time.Since(started), c.hedgeDelay(sr.span, q)
	times := &c.latency
	switch {
	case waited < limit:
		return limit - waited
	case c.mayBeLink(q) && !c.flow.Silent(diskOf(sr.span.Certs[q.block]), flow.Read, waited, limit):
		return max(waited/4, minHedgeDelay)
	case times.allSlow(), !c.budget.take(more, q.to-q.from):
		return max(waited, minHedgeDelay)
	}
	return 0
}

// mayBeLink reports whether a read may be late because a link is full, or has not been measured. Only a silent disk is
// hedged then, since the hedge would cross the same link.
func (c *Client) mayBeLink(q piece) bool {
	return c.latency.fixed == 0 && (c.flow.Congested() || !c.latency.known(q.to-q.from))
}

// hedgeDelay returns the time after which the read of a piece is hedged.
func (c *Client) hedgeDelay(s *Span, q piece) time.Duration {
	times := &c.latency
	if times.fixed > 0 {
		return times.fixed
	}
	disks := make([]eggs.DiskID, 0, 2*eggs.MaxParity)
	for _, cert := range s.Certs {
		disks = append(disks, diskOf(cert))
	}
	return cmp.Or(times.hedgeDelay(disks[q.block], disks, q.to-q.from), initialHedgeDelay)
}
