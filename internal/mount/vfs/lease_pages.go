package vfs

import (
	"context"
	"os"
	"slices"
	"time"

	"eggsfs/internal/model/writelease"
)

// While a changeable file is open for reading and writing, the kernel caches only pages that the lease covers. So a
// mount drops pages before it gives up their bytes. The kernel's invalidation waits for locked pages, and a request
// keeps its pages locked while it waits for a lease, perhaps for the mount that is waiting for this invalidation.

// maxDropWait is how long a recall waits for an invalidation while requests of this mount wait for leases. These may
// hold it up in ways that the mount cannot see: by the kernel's queue, by a truncation, or before Linux 5.11 by all
// pages of a write.
const maxDropWait = time.Second

// byteRange is the bytes from from to to - 1.
type byteRange struct{ from, to int64 }

// pagesOf returns the whole pages that have a range of bytes.
func pagesOf(from, to int64) byteRange {
	page := int64(os.Getpagesize())
	if to > writelease.End-page {
		return byteRange{from &^ (page - 1), writelease.End}
	}
	return byteRange{from &^ (page - 1), (to + page - 1) &^ (page - 1)}
}

// dropLeasedPages drops the pages of bytes that the lease no longer covers. It does not wait for those of requests that
// wait for a lease: a locked page has no valid content yet. io is held, and is released meanwhile.
func (f *changeable) dropLeasedPages(bytes byteRange) {
	if !f.mappable.Load() {
		return
	}
	f.io.Unlock()
	defer f.io.Lock()
	r, waits := pagesOf(bytes.from, bytes.to), &f.fs.leaseWaits
	limit := time.NewTicker(maxDropWait)
	defer limit.Stop()
	var skipped []byteRange
	var dropped <-chan struct{}
	for {
		locked, added := waits.lockedIn(f.node, r)
		if dropped == nil || len(locked) > 0 && !slices.Equal(locked, skipped) {
			skipped, dropped = locked, f.startDrop(r, locked)
		}
		select {
		case <-dropped:
			return
		case <-f.fs.ctx.Done():
			return
		case <-added:
		case <-limit.C:
			if waits.any() {
				f.inode.pages.suspect.Store(true) // the next open, lock, fsync or close waits
				return
			}
		}
	}
}

// startDrop drops a range of pages in the background. The channel is closed when all but the locked ones are dropped.
func (f *changeable) startDrop(r byteRange, locked []byteRange) <-chan struct{} {
	drop := func(from, to int64) {
		if from < to {
			defer f.inode.pages.refills.beginDrop(byteRange{from, to})()
			f.fs.kernel.InvalidateRange(f.node, from, to-from)
		}
	}
	for _, part := range locked {
		go drop(part.from, part.to)
	}
	dropped := make(chan struct{})
	go func() {
		defer close(dropped)
		at := r.from
		for _, part := range locked {
			drop(at, part.from)
			at = max(at, part.to)
		}
		drop(at, r.to)
		if err := f.fs.awaitWriteback(f.file); err != nil {
			f.fs.log.Warn("another mount may miss changes of a mapped file", "inode", f.node, "err", err)
		}
	}()
	return dropped
}

// leaseForReading follows an open for reading and writing. The pages that were cached without a lease stay only if no
// other mount writes the file.
func (f *file) leaseForReading(ctx context.Context, by origin) error {
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.authorize(ctx, access{kind: accessOpen, by: by}); err != nil {
		return err
	}
	if l := f.lease.Load(); l != nil && !l.State().Rights.IsAll() {
		f.inode.pages.stale.Store(true)
	}
	return nil
}

// contentMoved follows a change of the content by another mount's version. io is held.
func (f *changeable) contentMoved(oldSize int64) {
	pages := &f.inode.pages
	if f.keepsPages {
		pages.suspect.Store(true)
	} else {
		pages.stale.Store(true)
	}
	f.grown = f.grown || f.body.Size() > oldSize
	f.shrunk = f.shrunk || f.body.Size() < oldSize
	f.behind, f.rejectedReads = false, nil
}

// GetAttr is FS.GetAttr for a read(2) or lseek(2) that asks where the file ends. Through a descriptor for reading and
// writing, that includes what other mounts have written.
func (h *Handle) GetAttr(ctx context.Context) (Attr, error) {
	f, fs := h.file, h.fs
	if f == nil || !h.mayMap() || !f.isChangeable() || fs.writeLeases() == nil || fs.inodes.hasPlaceholder(f.node) {
		return fs.GetAttr(ctx, h.node, true)
	}
	drops := f.inode.pages.drops.Load()
	grown, err := f.leaseEnd(ctx, h)
	if err == nil {
		err = f.mode().refresh(ctx) // for the versions of mounts that take no lease
	}
	if err != nil {
		return Attr{}, err
	}
	if pages := &f.inode.pages; pages.stale.Load() || pages.dropping.Load() {
		fs.invalidateStale(f.inode)
	}
	a, err := fs.nodeAttr(ctx, f.node)
	if err != nil {
		return Attr{}, err
	}
	if (grown || f.inode.pages.drops.Load() != drops) && !f.isMapped() {
		f.forceSize(a.Size)
	}
	return fs.statAttr(&a), nil
}

// needsLeaseForSize reports whether the kernel must ask for the size before each read at the end of the file.
func (f *file) needsLeaseForSize() bool {
	if !f.mappable.Load() || !f.isChangeable() || f.fs.writeLeases() == nil {
		return false
	}
	l := f.lease.Load()
	return l == nil || !l.State().Rights.IsAll()
}

// leaseEnd takes the right to read at the end of the file. It reports whether other mounts have extended the file since
// the last call, and none has shortened it.
func (f *file) leaseEnd(ctx context.Context, h *Handle) (grown bool, err error) {
	f.io.Lock()
	defer f.io.Unlock()
	err = f.authorize(ctx, access{kind: accessRead, off: writelease.End - 1, end: writelease.End, by: origin{h: h}})
	if c := f.changeable.Load(); c != nil && err == nil {
		grown = c.grown && !c.shrunk
		c.grown, c.shrunk = false, false
	}
	return grown, err
}

// forceSize is storeSize for a file that other mounts write. The kernel ignores the answer to a GETATTR that overlaps
// any invalidation, such as that of the next recall, and the read would end early.
func (f *file) forceSize(size int64) {
	last := make([]byte, 1)
	if n, err := f.read(last, max(size-1, 0), false); size > 0 && n == 1 && err == nil {
		f.fs.kernel.StorePage(f.node, size-1, last)
		f.fs.kernel.InvalidateRange(f.node, size-1, 1)
	}
}
