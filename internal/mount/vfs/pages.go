package vfs

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/pagecache"
)

// Pages returns the state of the kernel's page cache.
func (fs *FS) Pages() *pagecache.Cache { return &fs.inodes.pages }

// settle ends a request. Only the pages of a changeable file are dropped while it is open. io must not be held, unless
// the request does not wait.
func (f *file) settle(r pagecache.Request) {
	if f.isChangeable() {
		f.pages.Settle(r)
	}
}

// dropLeasedPages follows the loss of a right to some bytes. io is held, and is released meanwhile.
func (f *file) dropLeasedPages(bytes pagecache.Range) {
	if f.pages.Mappable() {
		f.io.Unlock()
		defer f.io.Lock()
		f.pages.RangeLost(bytes)
	}
}

// contentMoved follows a change of the content by another mount's version. io is held.
func (f *file) contentMoved(oldSize int64) {
	f.pages.ContentChanged(oldSize, f.body.Size())
	f.lease.CaughtUp(true)
}

// lastByte returns the last byte of a file of that size, or nil. io must not be held.
func (f *file) lastByte(size int64) []byte {
	last := make([]byte, 1)
	if n, err := f.read(f.fs.ctx, last, max(size-1, 0), false); size == 0 || n == 0 || err != nil {
		return nil
	}
	return last
}

// RejectsReadAhead is that of pagecache.Node.
func (h *Handle) RejectsReadAhead(off int64, want, got int) bool {
	return !h.direct.Load() && h.inode.pages.RejectsReadAhead(off, want, got)
}

// mayHaveDirtyPages reports whether the kernel may hold data that a program wrote through a mapping, even in a hole.
func (fs *FS) mayHaveDirtyPages(node eggs.InodeID) bool {
	f := fs.inodes.file(node)
	return f != nil && f.pages.Mappable()
}

// leaseForReading follows an open for reading and writing. The pages that were cached without a lease stay only if no
// other mount writes the file.
func (f *file) leaseForReading(ctx context.Context, by requester) error {
	f.io.Lock()
	defer f.io.Unlock()
	if err := f.authorize(ctx, access{kind: accessOpen, by: by}); err != nil {
		return err
	}
	if f.lease.Shared() {
		f.pages.Outdated()
	}
	return nil
}

// GetAttr is FS.GetAttr for a read(2) or lseek(2) that asks where the file ends. Through a descriptor for reading and
// writing, that includes what other mounts have written.
func (h *Handle) GetAttr(ctx context.Context) (Attr, error) {
	if err := h.checkOutdated(); err != nil {
		return Attr{}, err
	}
	f, fs := h.file, h.fs
	if f == nil || !h.mayMap() || !f.isChangeable() || fs.writeLeases() == nil || fs.inodes.hasPlaceholder(f.node) {
		return fs.GetAttr(ctx, h.node, true)
	}
	drops := f.pages.Drops()
	f.io.Lock()
	err := f.authorize(ctx, access{kind: accessRead, off: writelease.End - 1, end: writelease.End, by: requester{h: h}})
	grown := err == nil && f.pages.TakeGrowth()
	f.io.Unlock()
	if err == nil {
		err = f.refresh(ctx) // for the versions of mounts that take no lease
	}
	if err != nil {
		return Attr{}, err
	}
	f.settle(pagecache.Read)
	a, err := fs.nodeAttr(ctx, f.node)
	if err != nil {
		return Attr{}, err
	}
	if (grown || f.pages.Drops() != drops) && !f.isMapped() {
		f.pages.ForceSize(a.Size, f.lastByte(a.Size))
	}
	return fs.statAttr(&a), nil
}

// needsLeaseForSize reports whether the kernel must ask for the size before each read at the end of the file.
func (f *file) needsLeaseForSize() bool {
	return f.pages.Mappable() && f.isChangeable() && f.fs.writeLeases() != nil && !f.lease.State().Rights.IsAll()
}
