package client

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
)

// LinkErr returns the error of a deferred link.
func (w *writer) LinkErr() error {
	w.mu.Lock()
	p := w.pending
	w.mu.Unlock()
	if p == nil {
		return nil
	}
	return p.linkErr()
}

// mayDeferLink reports whether the lease cache can decide the file's link. Otherwise only the shard can. wmu is held.
func (w *writer) mayDeferLink() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	xattrs := w.storedXattrs()
	onlyACL := len(xattrs) == 1 && xattrs[AccessACL] != nil // checkACL has accepted it
	mayBeRejected := w.charged.file.ShardMayRefuse(w.dir) || len(xattrs) > 0 && !onlyACL || w.conditional()
	mayBeRejected = mayBeRejected || w.version != (versionOptions{}) || w.content.queue.Len() > 0
	mayBeRejected = mayBeRejected || w.dir.IsAnchor() || w.needsCoordinator()
	mayBeRejected = mayBeRejected || w.hasReservedName() && w.c.registrations.Acknowledge(w.dir, w.claim) == nil
	return !mayBeRejected && !w.charged.file.NearsQuota() && (!w.ifAbsent || w.hasReservedName())
}

// publishDeferred is uploadDeferred. Unless done is set, the caller must upload what is left and link the file. wmu is
// held.
func (w *writer) publishDeferred(ctx context.Context, l erasure.Layout) (replaced eggs.InodeID, done bool, err error) {
	if w.charge(ctx, w.content.size(), false) != nil { // sendSpan reports it
		return 0, false, nil
	}
	if err := w.charge(ctx, w.content.size(), true); err != nil {
		return 0, true, err
	}
	admitted := w.c.writeBehind.admitUpload(ctx, l)
	if admitted == nil {
		return 0, false, nil
	}
	if admitted.Oversized { // its upload measures the cluster
		if err = w.spans.sendSpan(); err == nil {
			<-w.spans.last.done
		}
		admitted.Release(err == nil && w.spans.last.err == nil)
		return 0, err != nil, err
	}
	replaced, deferred, err := w.deferLink(ctx, deferredUpload{admitted, l})
	if !deferred {
		admitted.Release(false)
		if err == nil && w.mayLeaseBlocks(l) { // one commit, as without write-behind
			return w.publishLeased(ctx, l)
		}
	}
	return replaced, deferred || err != nil, err
}

// deferLink offers the file to write-behind. Unless deferred, the writer is unchanged. wmu is held.
func (w *writer) deferLink(ctx context.Context, upload deferredUpload) (
	replaced eggs.InodeID, deferred bool, err error,
) {
	w.mu.Lock()
	offer := linkOffer{dir: w.dir, name: w.name, exclusive: w.hasReservedName() || w.succession.New, upload: upload}
	offer.replaces, offer.base = w.succession.Replaces, w.attrs.base
	w.mu.Unlock()
	p, err := w.c.writeBehind.tryLink(ctx, offer, func() *pendingFile { return w.handOver(offer.name) })
	if p == nil {
		return 0, false, err
	}
	if p.claim != nil {
		p.claim.Deferred()
	}
	return p.replaces, true, nil
}

// handOver ends the writer, and moves its file to a pendingFile that will get name. The writer keeps only what ID, Size
// and Attr report. wmu is held.
func (w *writer) handOver(name string) *pendingFile {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.name = name // a concurrent Rename is too late
	if w.lease != nil {
		w.lease.Deferred = true
	}
	w.attrs.freezeTimes()
	w.attrs.linked(eggs.TimeOf(time.Now()))
	w.pending = &pendingFile{c: w.c, fileState: w.fileState}
	w.content.takeBuffer()
	w.ended, w.claim, w.content.unattached, w.content.counted = true, nil, nil, false
	return w.pending
}
