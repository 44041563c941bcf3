package vfs

import (
	"math"
	"sync/atomic"

	"eggsfs/eggs"
)

// pageCache tracks the pages that the kernel has cached for a node.
type pageCache struct {
	stale       atomic.Bool   // some may be of another version
	suspect     atomic.Bool   // some may be, but only of changes that took no lease: reads and writes do not drop them
	mu          ioMutex       // held while the kernel drops them
	dropping    atomic.Bool   // set with mu, before stale is cleared
	drops       atomic.Uint64 // how often it has
	sizeIgnored atomic.Bool   // it ignores the answers to requests from before a drop, and so the new size
	refills     refills
}

// valid reports whether the pages are neither stale nor being dropped.
func (p *pageCache) valid() bool { return !p.stale.Load() && !p.suspect.Load() && !p.dropping.Load() }

// invalidateStale makes the kernel drop a node's pages if they are stale. file.io must not be held: the kernel waits
// for requests that read or write these pages.
func (fs *FS) invalidateStale(n *inode) {
	n.pages.mu.Lock() // a second caller has to wait for the first one's invalidation
	defer n.pages.mu.Unlock()
	n.pages.dropping.Store(true)
	defer n.pages.dropping.Store(false)
	suspect := n.pages.suspect.Swap(false)
	if n.pages.stale.Swap(false) || suspect {
		defer n.pages.refills.beginDrop(byteRange{0, math.MaxInt64})()
		fs.kernel.InvalidatePages(n.id)
		n.pages.drops.Add(1)
		n.pages.sizeIgnored.Store(true)
	}
}

// storeSize makes the kernel accept the size of a file that has grown, by giving it the last byte. When the kernel has
// dropped pages since a GETATTR, it passes the answer on to stat(2) but does not use it. A mapping of that size would
// end in SIGBUS.
func (f *file) storeSize(size int64) {
	pages := &f.inode.pages
	pages.mu.Lock()
	defer pages.mu.Unlock()
	before, last := f.info(), make([]byte, 1)
	if size == 0 || before.unpublished || before.ended || pages.stale.Load() {
		return
	}
	if n, err := f.read(last, size-1, false); n == 0 || err != nil || f.info() != before {
		return
	}
	f.fs.kernel.StorePage(f.node, size-1, last)
	if f.info() != before { // the file has changed meanwhile
		f.fs.kernel.InvalidatePages(f.node)
	}
}

// mayHaveDirtyPages reports whether the kernel may hold data that a program wrote through a mapping, even in a hole.
func (fs *FS) mayHaveDirtyPages(node eggs.InodeID) bool {
	f := fs.inodes.file(node)
	return f != nil && f.mappable.Load()
}
