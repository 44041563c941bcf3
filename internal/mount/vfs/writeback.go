package vfs

import (
	"slices"
	"time"

	"eggsfs/eggs"
)

// truncationPoll is short beside the second that a truncation has already taken when an unlock polls it.
const truncationPoll = 5 * time.Millisecond

// LateWriter is a Kernel that counts a page as written before the mount has got the write. Neither munmap(2) nor an
// invalidation waits for such writes, so later requests overtake them.
type LateWriter interface {
	// AwaitWriteback returns when the mount has applied the writes that the kernel has queued for the nodes.
	AwaitWriteback(nodes []eggs.InodeID) error
	// AwaitHeldWriteback returns when the kernel has queued the writes of a node that it holds back during a close(2),
	// fsync(2) or truncation. It reports false if it has given up, since another call keeps the node's lock.
	AwaitHeldWriteback(node eggs.InodeID) bool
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
	return fs.awaitLateWrites(files, func(f *file) bool {
		// A close or fsync holds writes back only while it waits for earlier ones. A truncation that waits for a lease
		// may be waiting for the caller.
		truncating := f.truncations.Load() > 0 && !fs.leaseWaits.any()
		if !f.wroteBack.Load() && !truncating {
			return false
		}
		fs.lateWriter.AwaitHeldWriteback(f.node)
		return true
	})
}

// awaitLateWrites waits for the queued writes of files, then calls awaitHeld for each, and waits again for those for
// which it reports that the kernel may have queued more.
func (fs *FS) awaitLateWrites(files []*file, awaitHeld func(*file) bool) error {
	if fs.lateWriter == nil || len(files) == 0 {
		return nil
	}
	nodes := make([]eggs.InodeID, len(files))
	for i, f := range files {
		nodes[i] = f.node
	}
	if err := fs.lateWriter.AwaitWriteback(nodes); err != nil {
		for _, f := range files {
			f.unawaited.Store(&err)
		}
		if slices.ContainsFunc(files, func(f *file) bool { return f.wroteBack.Load() }) {
			return err
		}
		return nil
	}
	var held []eggs.InodeID
	for _, f := range files {
		if awaitHeld(f) {
			held = append(held, f.node)
		}
	}
	if len(held) == 0 {
		return nil
	}
	return fs.lateWriter.AwaitWriteback(held)
}

// awaitWritebackAt precedes a rename, which may publish the files of a name. The kernel holds their locks, and so holds
// no writes back. If the mount cannot wait, the end of the mapping publishes the rest.
func (fs *FS) awaitWritebackAt(at dentry) {
	if fs.lateWriter == nil {
		return
	}
	for _, f := range fs.inodes.filesAt(at) {
		if f.mappable.Load() {
			_ = fs.lateWriter.AwaitWriteback([]eggs.InodeID{f.node})
		}
	}
}

// noteWriteback records a write of a mapping. The first one gets an error if a call that could not wait for it has
// succeeded. The kernel reports that at the next msync(2), fsync(2) or close(2).
func (f *file) noteWriteback() error {
	first := !f.wroteBack.Swap(true)
	if cause := f.unawaited.Load(); first && cause != nil {
		f.fs.log.Error("an unlock or a link may have missed writes through a mapping",
			"path", f.fs.describe(f.info().at), "err", *cause)
		return *cause
	}
	return nil
}

// awaitWriteback is FS.awaitWriteback for the files of the scope, including those whose mapping has ended. It outlasts
// their truncations, which never wait for a lock's turn.
func (s lockScope) awaitWriteback() error {
	if s.fs.lateWriter == nil {
		return nil
	}
	files := s.files(func(f *file) bool {
		return f.mappable.Load() && (f.isChangeable() || f.inode.name == s.locked) && !hasNoContent(f)
	})
	return s.fs.awaitLateWrites(files, func(f *file) bool {
		// The kernel holds writes back a little longer than a truncation is counted. To ask it for every file of
		// the scope would make an unlock's cost grow with their number.
		if !f.wroteBack.Load() && f.truncations.Load() == 0 && !s.isLocked(f) {
			return false
		}
		for !s.fs.lateWriter.AwaitHeldWriteback(f.node) && f.awaitTruncations() {
		}
		return true
	})
}

// awaitTruncations returns when the file is not being truncated, and reports whether it had to wait.
func (f *file) awaitTruncations() (waited bool) {
	for f.truncations.Load() > 0 && f.fs.ctx.Err() == nil {
		waited = true
		time.Sleep(truncationPoll)
	}
	return waited
}
