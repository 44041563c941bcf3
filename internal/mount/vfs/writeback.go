package vfs

import (
	"slices"

	"eggsfs/eggs"
)

// LateWriter is a Kernel that counts a page as written before the mount has got the write. Neither munmap(2) nor an
// invalidation waits for such writes, so later requests overtake them.
type LateWriter interface {
	// AwaitWriteback returns when the mount has applied the writes that the kernel has queued for the nodes.
	AwaitWriteback(nodes []eggs.InodeID) error
	// AwaitHeldWriteback returns when the kernel has queued the writes of a node that it holds back during a close(2),
	// fsync(2) or truncation.
	AwaitHeldWriteback(node eggs.InodeID)
}

// SetLateWriter must precede the first request on a kernel that is a LateWriter.
func (fs *FS) SetLateWriter(w LateWriter) { fs.lateWriter = w }

// writeBackPages returns when a file has all writes of its mappings. It drops the pages. io must not be held.
func (f *file) writeBackPages() error {
	f.fs.kernel.InvalidatePages(f.node)
	return f.fs.awaitWriteback(f)
}

// awaitWriteback returns when files have all pages that the kernel counts as written. It fails only for files that
// have been written through a mapping. Their io must not be held.
func (fs *FS) awaitWriteback(files ...*file) error {
	if fs.lateWriter == nil || len(files) == 0 {
		return nil
	}
	nodes := make([]eggs.InodeID, len(files))
	for i, f := range files {
		nodes[i] = f.node
	}
	if err := fs.lateWriter.AwaitWriteback(nodes); err != nil {
		if slices.ContainsFunc(files, func(f *file) bool { return f.wroteBack.Load() }) {
			return err
		}
		return nil
	}
	var held []eggs.InodeID
	for _, f := range files {
		// A close or fsync holds writes back only while it waits for earlier ones. A truncation that waits for a lease
		// may be waiting for the caller.
		truncating := f.truncations.Load() > 0 && !fs.leaseWaits.any()
		if f.wroteBack.Load() || truncating {
			fs.lateWriter.AwaitHeldWriteback(f.node)
			held = append(held, f.node)
		}
	}
	if len(held) == 0 {
		return nil
	}
	return fs.lateWriter.AwaitWriteback(held)
}

// awaitWriteback is FS.awaitWriteback for the files of the scope, including those whose mapping has ended.
func (s lockScope) awaitWriteback() error {
	if s.fs.lateWriter == nil {
		return nil
	}
	return s.fs.awaitWriteback(s.files(func(f *file) bool {
		return f.mappable.Load() && (f.isChangeable() || f.inode.name == s.locked) && !hasNoContent(f)
	})...)
}
