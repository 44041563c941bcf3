package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/lease"
	"eggsfs/wire"
)

// The Close of a file of one span may return before the span is uploaded, if package backlog admits it. A batch then
// initiates all its spans in one request per shard, writes their blocks, and links the files (writebehind_join.go).

// Limits of pending uploads.
const (
	maxUploads   = 16                     // files whose blocks are written concurrently
	pendingStall = 250 * time.Millisecond // replaces minStall, since a recall may be waiting
	// maxLocalRead is the size in bytes up to which a pending file is read from memory. Each reader keeps its copy, so
	// the Open of a larger one waits for the link.
	maxLocalRead = 1 << 20
)

// behind returns the write-behind layer, or nil.
func (c *Client) behind() *writeBehind {
	b, _ := c.meta.metadata.(*writeBehind)
	return b
}

// reserveBuffer waits until the first span may grow to n bytes. w.wmu is held.
func (s *spanStream) reserveBuffer(n int) {
	switch c := s.w.c; {
	case c.behind() == nil:
	case s.start > 0 || n > backlog.MaxFile: // streams share writeMemory
		s.reserved.Release()
		s.reserved = nil
	case s.reserved != nil:
		s.reserved.Grow()
	case n > backlog.FreeBuffer:
		ctx, cancel := context.WithTimeout(s.w.ctx, c.finiteTimeout())
		defer cancel()
		s.reserved = c.behind().buffers.Acquire(ctx)
	}
}

// deferUpload is link for a file whose content is still in its buffer. Unless deferred, the caller must upload and link
// it. b may be nil. w.wmu is held.
func (b *writeBehind) deferUpload(ctx context.Context, w *writer) (replaced eggs.InodeID, deferred bool, err error) {
	s, size := &w.spans, int64(w.spans.fill)
	if b == nil || s.start > 0 || s.inline(s.fill) || size > backlog.MaxFile || !b.mayDefer(w) {
		return 0, false, nil
	}
	w.mu.Lock()
	constructed := w.cookie != nil
	w.mu.Unlock()
	if constructed { // initiateJoined constructs each of its files
		return 0, false, nil
	}
	data, class, cluster := s.buf.Bytes[:size], s.class(size), b.c.rpc.Map()
	l, err := erasure.Plan(size, class.Parity, s.cell())
	if err != nil || size >= minHole && blockio.OnlyZeros(nil, [][]byte{data}) ||
		!backlog.HasRoom(cluster.Routes.Disks, cluster.Reachable, b.c.blocks.Unwritable(), class) {
		return 0, false, nil
	}
	admitted := b.uploads.Admit(ctx, backlog.Cost(l.Parity.Blocks(), int64(l.BlockSize())), b.hurry)
	if admitted == nil {
		return 0, false, nil
	}
	if admitted.Oversized {
		if err = s.sendSpan(); err == nil {
			<-s.last.done
		}
		admitted.Release(err == nil && s.last.err == nil)
		return 0, false, err
	}
	replaced, deferred, err = b.tryLink(ctx, w, func(op *pendingOp) {
		op.upload, op.bytes = admitted, cap(data)+int(l.Parity.P)*int(l.BlockSize())
		op.span = &spanUpload{
			w: w, size: size, class: class, buf: s.buf, pending: op, initiated: make(chan struct{}),
			encode: func(l erasure.Layout) (*erasure.Encoded, error) { return erasure.Encode(l, data) },
		}
		w.mu.Lock()
		s.buf, s.start, s.fill, w.pinned = nil, size, 0, true
		w.mu.Unlock()
		b.unstarted, b.uploading[w.id] = append(b.unstarted, op), op.span
	})
	if !deferred {
		admitted.Release(false)
	}
	return replaced, deferred, err
}

// startUploads starts all pending uploads, also those of later batches, since a removal may be waiting for them.
func (b *writeBehind) startUploads() {
	b.mu.Lock()
	ops := b.unstarted
	b.unstarted = nil
	b.mu.Unlock()
	for _, part := range joinable(ops, func(op *pendingOp) *rpc.Session { return op.w.session() }) {
		if !b.c.spawn(func() { b.upload(part) }) {
			b.upload(part) // it fails, since the client is closed
		}
	}
}

// upload encodes and initiates the spans of one session, and starts to write their blocks.
func (b *writeBehind) upload(ops []*pendingOp) {
	ops = slices.DeleteFunc(ops, func(op *pendingOp) bool {
		u := op.span
		l, err := erasure.Plan(u.size, u.class.Parity, u.w.spans.cell())
		if err == nil {
			u.enc, err = u.encode(l)
		}
		if err != nil {
			b.endUpload(op, err)
		}
		return err != nil
	})
	b.initiateJoined(ops)
	for _, op := range ops {
		b.uploadSlots <- struct{}{}
		transfer := func() {
			b.endUpload(op, op.span.transfer(b.c.ctx))
			<-b.uploadSlots
		}
		if !b.c.spawn(transfer) {
			transfer()
		}
	}
}

// endUpload frees the memory of a span, and publishes its outcome.
func (b *writeBehind) endUpload(op *pendingOp, err error) {
	u := op.span
	if u.enc != nil {
		u.enc.Release()
	}
	u.w.mu.Lock()
	u.buf.Release()
	u.buf, u.encode = nil, nil
	id := u.w.id
	u.w.mu.Unlock()
	b.mu.Lock()
	delete(b.uploading, id)
	b.mu.Unlock()
	if err != nil {
		err = fmt.Errorf("%s in directory %v: the content was not stored: %w", op.what, op.dir, err)
	}
	op.upload.End(err)
}

// takeGranted returns the certificates that initiateJoined has obtained, once. replace means that they are of no use,
// because one of their disks has failed since.
func (u *spanUpload) takeGranted() (certs []*wire.Certificate, replace bool) {
	certs, u.granted = u.granted, nil
	if certs == nil {
		return nil, false
	}
	avoid := u.w.c.blocks.Unwritable()
	failed := func(c *wire.Certificate) bool { return slices.Contains(avoid, diskOf(c)) }
	if slices.ContainsFunc(certs, failed) && (u.usableDisks(avoid) >= len(certs) || u.narrowsAround(avoid)) {
		return nil, true
	}
	return certs, false
}

// narrowsAround reports whether the span is written narrower rather than wait for some disks, because a recall may be
// waiting for it. Repair widens it later.
func (u *spanUpload) narrowsAround(avoid []eggs.DiskID) (ok bool) {
	if u.pending == nil {
		return false
	}
	_, ok = u.class.Parity.Fit(u.usableDisks(avoid))
	return ok
}

// hard reports whether the upload waits for the end of an outage. A pending one has no caller who could retry.
func (u *spanUpload) hard() bool { return u.pending != nil || u.w.c.rpc.Hard() }

// stallAfter is the least time after which a write counts as stalled.
func (u *spanUpload) stallAfter() time.Duration {
	if u.pending != nil {
		return pendingStall
	}
	return minStall
}

// cachePending lets the next Open read a file from memory while its upload is pending. b may be nil.
func (b *writeBehind) cachePending(id eggs.InodeID) {
	if b == nil {
		return
	}
	b.mu.Lock()
	u := b.uploading[id]
	b.mu.Unlock()
	if u == nil || u.size > maxLocalRead {
		return
	}
	u.w.mu.Lock()
	defer u.w.mu.Unlock()
	if u.buf != nil {
		b.c.reads.KeepInline(id, u.buf.Bytes[:u.size])
	}
}

// awaitContent waits for the operation's own upload, and for the earlier links if it removes or replaces a file. stored
// is false if its upload has failed.
func (op *pendingOp) awaitContent() (stored bool, err error) {
	if op.upload != nil {
		if <-op.upload.Ended(); op.upload.Err() != nil {
			return false, op.upload.Err()
		}
	}
	_, failed := op.barrier.Wait(nil)
	return true, keptAfter(failed)
}

// awaitLinks precedes a synchronous change that removes or replaces the file of a name, if there is one.
func (b *writeBehind) awaitLinks(ctx context.Context, name lease.Touch, unlinks bool) error {
	var size int64
	if unlinks {
		size = backlog.AnySize
	}
	barrier := b.links.Barrier(size)
	if barrier.Passed() {
		return nil
	}
	e, err := b.lookupName(ctx, eggs.InodeID(name.Inode), name.Name)
	if err != nil {
		return ignoreNotExist(err)
	}
	if unlinks {
		if barrier = b.links.Barrier(sizeOrAny(e.Attr)); barrier.Passed() {
			return nil
		}
	}
	b.startUploads()
	b.hurry()
	ctx, cancel := b.c.limit(ctx)
	defer cancel()
	ok, failed := barrier.Wait(ctx.Done())
	if !ok {
		return rpc.TimeoutError(ctx, false, eggs.E("", eggs.Timeout, "earlier files are not stored yet"))
	}
	return keptAfter(failed)
}

// ErrUnreportedLoss is wrapped by the error, of Kind IO, of a call that would remove or replace a file after
// Config.WriteBehind has lost another one. The call has had no effect, and may be repeated after Sync.
var ErrUnreportedLoss = errors.New(
	"no file is removed or replaced until fsync(2) or `eggs sync` has reported this loss")

// keptAfter is the error of a removal or replacement that follows a lost file, or nil. It hides the cause's Kind,
// on which callers would act.
func keptAfter(failed error) error {
	if failed == nil {
		return nil
	}
	return &eggs.Error{Kind: eggs.IO, Err: fmt.Errorf("%w: %s", ErrUnreportedLoss, failed.Error())}
}
