package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"eggsfs/eggs"
)

// errOvertaken is why a read from a disk ends when others have answered first.
var errOvertaken = errors.New("other disks were faster")

// hedge is the second way to a piece whose disk is late: other blocks of its stripe, or another copy.
type hedge struct {
	sr       *spanRead
	ctx      context.Context
	piece    piece
	begun    time.Time
	overtake context.CancelCauseFunc // ends the read from the piece's own disk

	watched watched

	mu   sync.Mutex
	over bool               // the disk has answered, or failed
	stop context.CancelFunc // ends the second way
	done chan struct{}      // closed when that has ended; nil: it was not needed

	// Set before done is closed.
	made *remade
	err  error
}

// race reads a piece from its disk into dst. When the disk is late others are asked too, and the first answer counts.
// Both have ended when race returns, since the disk's bytes go straight to dst.
func (sr *spanRead) race(ctx context.Context, q piece) error {
	t := target{
		buffer: func(at uint32, n int) []byte { return sr.dest(q.block, at, n) },
		copy:   func(at uint32, pages []byte) { sr.scatter(q.block, at, pages) },
	}
	if sr.span.layout.Parity.P == 0 {
		return sr.get(ctx, q, t)
	}
	own, overtake := context.WithCancelCause(ctx)
	defer overtake(nil)
	h := &hedge{sr: sr, ctx: ctx, piece: q, begun: time.Now(), overtake: overtake}
	h.watched.due = h.late
	times := &sr.reader.c.badDisks.times
	times.watch.add(&h.watched, sr.span.certs[q.block].Block>>8, h.begun.Add(times.least()))
	err := sr.get(own, q, t)
	h.watched.remove()
	return h.end(err)
}

// late goes the second way if that is worth it by now. Otherwise it is called again later.
func (h *hedge) late() {
	h.mu.Lock()
	if h.over {
		h.mu.Unlock()
		return
	}
	want := []int{h.piece.block}
	others, _ := h.sr.order(want)
	need := int(h.sr.span.layout.Parity.D)
	wait := lateLeast
	if len(others) >= need {
		wait = h.sr.patience(h.piece, h.begun, need)
	}
	if wait > 0 {
		h.watched.again(wait)
		h.mu.Unlock()
		return
	}
	ctx, stop := context.WithCancel(h.ctx)
	h.stop, h.done = stop, make(chan struct{})
	h.mu.Unlock()
	defer close(h.done)
	h.sr.reader.c.count.hedged.Add(1)
	if h.made, h.err = h.sr.remake(ctx, want, h.piece.from, h.piece.to, others); h.err == nil {
		h.overtake(errOvertaken)
	}
}

// end ends the race when the disk has answered or failed with err, and returns how it went.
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
	defer h.made.release()
	if err == nil || h.err != nil {
		return err
	}
	h.sr.place(h.made)
	return nil
}

// patience returns how much longer a piece is waited for before more blocks are asked for: 0 when it is late.
func (sr *spanRead) patience(q piece, begun time.Time, more int) time.Duration {
	c := sr.reader.c
	waited, limit := time.Since(begun), c.lateAfter(sr.span, q)
	times := &c.badDisks.times
	switch {
	case waited < limit:
		return limit - waited
	case times.allSlow(), !times.extra[sizeClass(q.to-q.from)].take(more, readsAhead):
		return max(waited, lateLeast)
	}
	return 0
}

// lateAfter returns how long a piece's disk may take before it is late.
func (c *Client) lateAfter(s *span, q piece) time.Duration {
	times := &c.badDisks.times
	if times.late > 0 {
		return times.late
	}
	disks := make([]eggs.DiskID, 0, 2*eggs.MaxParity)
	for _, cert := range s.certs {
		disks = append(disks, certOf(cert))
	}
	limit := times.lateAfter(disks[q.block], disks, q.to-q.from)
	if limit == 0 {
		limit = lateUnknown
	}
	return c.rpc.WithSlack(limit)
}
