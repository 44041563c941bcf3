package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockio"
	"eggsfs/wire"
)

// When a disk holds up the other blocks of a span.
const (
	stallLeast = 2 * time.Second        // the sync of a healthy disk that is busy can take a second
	stallTimes = 8                      // times what half of the span's blocks took
	slowLeast  = 500 * time.Millisecond // slower than the others, but written: the next spans do without that disk
)

// errStalled is why a write to a disk ends that holds up the others.
var errStalled = errors.New("the other blocks of its span were written long ago")

// blockPuts are the blocks of one span on their way to their disks.
type blockPuts struct {
	u     *spanUpload
	certs []*wire.Certificate
	begun time.Time

	mu    sync.Mutex
	left  map[int]context.CancelCauseFunc // by block, what ends its write; those that are written have none
	half  time.Duration                   // how long half of the blocks took; 0: they are not written yet
	due   time.Time                       // when the timer goes off
	timer *time.Timer
}

// putFailures are the failed writes of one attempt at a span.
type putFailures struct {
	bad  []eggs.DiskID // they failed, or held up the others
	busy []eggs.DiskID // they are overloaded, and may get the span again
	err  error         // nil: all blocks were written
}

func (f *putFailures) add(d eggs.DiskID, err error) {
	if blockio.IsBusy(err) {
		f.busy = append(f.busy, d)
	} else {
		f.bad = append(f.bad, d)
	}
	f.err = errors.Join(f.err, err)
}

// final returns the error of the last attempt: Kind BadDisk, or Timeout if the disks were only busy.
func (f *putFailures) final(op string) error {
	if len(f.bad) == 0 {
		return &eggs.Error{Op: op, Kind: eggs.Timeout, Disks: f.busy, Err: errors.New(f.err.Error())}
	}
	return &eggs.Error{Op: op, Kind: eggs.BadDisk, Disks: f.bad, Err: errors.New(f.err.Error())}
}

// putBlocks writes all blocks at the same time. A write that holds up the others fails if there are disks to go to.
func (u *spanUpload) putBlocks(ctx context.Context, certs []*wire.Certificate) (
	proofs []*wire.Proof, failures putFailures,
) {
	proofs = make([]*wire.Proof, len(certs))
	p := &blockPuts{u: u, certs: certs, begun: time.Now(), left: make(map[int]context.CancelCauseFunc)}
	own := make([]context.Context, len(certs))
	for i := range certs {
		own[i], p.left[i] = context.WithCancelCause(ctx)
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i, cert := range certs {
		wg.Go(func() {
			proof, perr := u.w.c.blocks.Put(own[i], cert, u.enc.PageCRCs[i], u.enc.Blocks[i])
			proofs[i] = proof
			if perr != nil && context.Cause(own[i]) == errStalled && !blockio.IsBusy(perr) {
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
			failures.add(diskOf(cert), perr)
			if ctx.Err() == nil && !blockio.IsBusy(perr) {
				u.w.c.blocks.AvoidWrites(diskOf(cert), perr)
			}
		})
	}
	wg.Wait()
	if failures.err == nil {
		u.w.c.blocks.SpanWritten()
	}
	return proofs, failures
}

// ended notes that a block is written, or has failed. Half of them tell how long the others may take.
func (p *blockPuts) ended(i int, written bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.left[i](nil)
	delete(p.left, i)
	took := time.Since(p.begun)
	switch {
	case len(p.left) == 0 && p.timer != nil:
		p.timer.Stop()
	case p.half == 0 && 2*len(p.left) <= len(p.certs) && len(p.left) > 0:
		p.half = took
		wait := p.u.w.c.blocks.StallDelay(max(stallLeast, stallTimes*took) - took)
		p.due = time.Now().Add(wait)
		p.timer = time.AfterFunc(wait, p.stalled)
	}
	if d := diskOf(p.certs[i]); written && p.half > 0 && took > max(slowLeast, stallTimes*p.half) && p.u.spares(d) {
		p.u.w.c.blocks.AvoidSlowWrites(d)
		p.u.w.c.log.Info("a disk is slow, new blocks avoid it", "disk", d, "took", took, "others", p.half)
	}
}

// stalled ends the writes that hold up the others, so that the span goes to other disks. It does not when there are too
// few, nor when that has become a habit, nor when this machine was late itself.
func (p *blockPuts) stalled() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.left) == 0 {
		return
	}
	b := p.u.w.c.blocks
	avoid := b.Unwritable()
	for i := range p.left {
		avoid = append(avoid, diskOf(p.certs[i]))
	}
	if time.Since(p.due) > stallLeast/4 || p.u.usableDisks(avoid) < len(p.certs) || !b.MayRelocate() {
		p.due = time.Now().Add(stallLeast)
		p.timer.Reset(stallLeast)
		return
	}
	for _, end := range p.left {
		end(errStalled)
	}
}

// spares reports whether spans like this one can do without a disk and still be spread as far: its failure domain has
// enough others.
func (u *spanUpload) spares(d eggs.DiskID) bool {
	cluster := u.w.c.rpc.Map()
	avoid := append(u.w.c.blocks.Unwritable(), d)
	left, domain := make(map[string]int), ""
	for _, x := range cluster.Routes.Disks {
		id := eggs.DiskID(x.Id)
		if id == d {
			domain = x.Domain
		}
		if !cluster.Reachable(id) || !u.fits(x) {
			continue
		}
		left[x.Domain] += 0
		if !slices.Contains(avoid, id) {
			left[x.Domain]++
		}
	}
	return left[domain]*len(left) >= u.enc.Layout.Parity.Blocks()
}
