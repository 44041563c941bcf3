package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/wire"
)

// When a block write counts as stalled or slow.
const (
	minStall    = 2 * time.Second        // the sync of a healthy disk that is busy can take a second
	stallFactor = 8                      // times the median of the span's writes
	minSlow     = 500 * time.Millisecond // the write succeeded, but later spans avoid the disk
)

// errStalled is the cause with which a stalled write is canceled.
var errStalled = errors.New("the other blocks of its span were written long ago")

// blockPuts are the concurrent block writes of one span.
type blockPuts struct {
	u       *spanUpload
	certs   []*wire.Certificate
	started time.Time
	spared  atomic.Bool // the span is as safe without its stalled disks, which need not count as failed

	mu    sync.Mutex
	left  map[int]context.CancelCauseFunc // cancels each write in flight, by block
	half  time.Duration                   // median duration of the writes; 0: not known yet
	due   time.Time                       // when the timer fires
	timer *time.Timer
}

// putBlocks writes all blocks concurrently. A stalled write fails if other disks are available.
func (u *spanUpload) putBlocks(ctx context.Context, certs []*wire.Certificate) (
	proofs []*wire.Proof, failures blockio.PutFailures,
) {
	proofs = make([]*wire.Proof, len(certs))
	p := &blockPuts{u: u, certs: certs, started: time.Now(), left: make(map[int]context.CancelCauseFunc)}
	blockCtx := make([]context.Context, len(certs))
	for i := range certs {
		blockCtx[i], p.left[i] = context.WithCancelCause(ctx)
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i, cert := range certs {
		wg.Go(func() {
			proof, perr := u.file.c.blocks.Put(blockCtx[i], cert, u.enc.PageCRCs[i], u.enc.Blocks[i], blockio.FreeSpace)
			proofs[i] = proof
			if perr != nil && context.Cause(blockCtx[i]) == errStalled && !blockio.IsBusy(perr) {
				perr = &eggs.Error{
					Op: "client.PutBlock", Kind: eggs.Unavailable, Disks: []eggs.DiskID{diskOf(cert)},
					Err: fmt.Errorf("%w: %w", errStalled, os.ErrDeadlineExceeded),
				}
			}
			p.ended(i, perr == nil)
			if perr == nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			failures.Add(diskOf(cert), perr)
			switch {
			case ctx.Err() != nil, blockio.IsBusy(perr), cert.Open && refusesSlot(perr):
			case errors.Is(perr, errStalled) && p.spared.Load():
				u.file.c.blocks.AvoidSlowWrites(diskOf(cert))
			default:
				u.file.c.blocks.AvoidWrites(diskOf(cert), perr)
			}
		})
	}
	wg.Wait()
	return proofs, failures
}

// ended records the end of a write. The median determines how long the others may take.
func (p *blockPuts) ended(i int, written bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left[i](nil)
	delete(p.left, i)
	took := time.Since(p.started)
	switch {
	case len(p.left) == 0 && p.timer != nil:
		p.timer.Stop()
	case p.half == 0 && 2*len(p.left) <= len(p.certs) && len(p.left) > 0:
		p.half = took
		wait := p.u.file.c.blocks.StallDelay(max(p.u.stallAfter(), stallFactor*took) - took)
		p.due = time.Now().Add(wait)
		p.timer = time.AfterFunc(wait, p.stalled)
	}
	if d := diskOf(p.certs[i]); written && p.half > 0 && took > max(minSlow, stallFactor*p.half) && p.u.canSpare(d) {
		p.u.file.c.blocks.AvoidSlowWrites(d)
		p.u.file.c.log.Info("a disk is slow, new blocks avoid it", "disk", d, "took", took, "others", p.half)
	}
}

// stalled cancels the remaining writes if the span should be relocated. Otherwise it looks again later, as it does if
// the timer itself fired late.
func (p *blockPuts) stalled() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.left) == 0 {
		return
	}
	if late := time.Since(p.due) > minStall/4; late || !p.shouldRelocate() {
		p.due = time.Now().Add(p.u.stallAfter() / 4)
		p.timer.Reset(time.Until(p.due))
		return
	}
	for _, end := range p.left {
		end(errStalled)
	}
}

// shouldRelocate reports whether the disks of the remaining writes are silent, and others can replace them within the
// budget. A recall can't wait until they count as failed, so for it a narrower span will do. mu is held.
func (p *blockPuts) shouldRelocate() bool {
	b, waited := p.u.file.c.blocks, time.Since(p.started)
	var silent []eggs.DiskID
	for i := range p.left {
		d := diskOf(p.certs[i])
		if !b.WritesSilent(d, waited, p.u.stallAfter()/2) {
			return false
		}
		silent = append(silent, d)
	}
	p.spared.Store(p.u.canSpare(slices.Concat(silent, p.u.left)...))
	avoid := append(b.Unwritable(), silent...)
	enough := p.u.usableDisks(avoid) >= len(p.certs)
	if p.u.recalled() {
		return enough || p.u.narrowsAround(avoid)
	}
	mayBeSlow := waited < b.StallDelay(minStall) || b.Congested() || slices.ContainsFunc(silent, b.WritesQueued)
	if !enough || mayBeSlow && !p.spared.Load() {
		return false
	}
	// Only the first span that leaves a disk pays.
	left := append(b.Unwritable(), b.SlowToWrite()...)
	known := !slices.ContainsFunc(silent, func(d eggs.DiskID) bool { return !slices.Contains(left, d) })
	return known || b.MayRelocate(len(p.certs), p.certs[0].Size)
}
