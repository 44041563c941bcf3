package pagecache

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

// WriteBack returns when a file has all writes of its mappings. It drops the pages.
func (n *Node) WriteBack() error {
	n.cache.Kernel.InvalidatePages(n.id)
	return n.cache.AwaitWriteback(n)
}

// AwaitWriteback returns when files have all pages that the kernel counts as written. It fails only for files that
// have been written through a mapping.
func (c *Cache) AwaitWriteback(files ...*Node) error {
	return c.awaitLateWrites(files, func(n *Node) bool {
		// A close or fsync holds writes back only while it waits for earlier ones. A truncation that waits for a lease
		// may be waiting for the caller.
		truncating := n.truncations.Load() > 0 && !c.Waits.any()
		if !n.wroteBack.Load() && !truncating {
			return false
		}
		c.LateWriter.AwaitHeldWriteback(n.id)
		return true
	})
}

// awaitLateWrites waits for the queued writes of files, then calls awaitHeld for each, and waits again for those for
// which it reports that the kernel may have queued more.
func (c *Cache) awaitLateWrites(files []*Node, awaitHeld func(*Node) bool) error {
	if c.LateWriter == nil || len(files) == 0 {
		return nil
	}
	nodes := make([]eggs.InodeID, len(files))
	for i, n := range files {
		nodes[i] = n.id
	}
	if err := c.LateWriter.AwaitWriteback(nodes); err != nil {
		for _, n := range files {
			n.unawaited.Store(&err)
		}
		if slices.ContainsFunc(files, (*Node).WroteBack) {
			return err
		}
		return nil
	}
	var held []eggs.InodeID
	for _, n := range files {
		if awaitHeld(n) {
			held = append(held, n.id)
		}
	}
	if len(held) == 0 {
		return nil
	}
	return c.LateWriter.AwaitWriteback(held)
}

// AwaitQueued precedes a rename, which may publish the file. The kernel holds its lock, and so holds no writes back. If
// the mount cannot wait, the end of the mapping publishes the rest.
func (n *Node) AwaitQueued() {
	if n.cache.LateWriter != nil && n.Mappable() {
		_ = n.cache.LateWriter.AwaitWriteback([]eggs.InodeID{n.id})
	}
}

// NoteWriteback records a write of a mapping. The first one gets an error if a call that could not wait for it has
// succeeded. The kernel reports that at the next msync(2), fsync(2) or close(2).
func (n *Node) NoteWriteback() error {
	first := !n.wroteBack.Swap(true)
	if cause := n.unawaited.Load(); first && cause != nil {
		return *cause
	}
	return nil
}

// WroteBack reports whether NoteWriteback has been called since Opened.
func (n *Node) WroteBack() bool { return n.wroteBack.Load() }

// Truncating says that a truncation is in progress until end is called.
func (n *Node) Truncating() (end func()) {
	n.truncations.Add(1)
	return func() { n.truncations.Add(-1) }
}

// AwaitForUnlock is AwaitWriteback, but outlasts truncations, which never wait for a lock's turn.
func (c *Cache) AwaitForUnlock(list []*Node, isLocked func(eggs.InodeID) bool) error {
	return c.awaitLateWrites(list, func(n *Node) bool {
		// The kernel holds writes back a little longer than a truncation is counted. To ask it for every file would
		// make an unlock's cost grow with their number.
		if !n.WroteBack() && n.truncations.Load() == 0 && !isLocked(n.id) {
			return false
		}
		for !c.LateWriter.AwaitHeldWriteback(n.id) && n.awaitTruncations() {
		}
		return true
	})
}

// awaitTruncations returns when the file is not being truncated, and reports whether it had to wait.
func (n *Node) awaitTruncations() (waited bool) {
	for n.truncations.Load() > 0 && n.cache.Context.Err() == nil {
		waited = true
		time.Sleep(truncationPoll)
	}
	return waited
}
