package pagecache

import (
	"math"
	"sync"
)

// WroteAround follows a write that has bypassed the page cache, and drops the pages that lack it. Some kernels drop
// them only before the write. A dirty page gets the bytes first, or its writeback would undo the write.
func (n *Node) WroteAround(off int64, p []byte) {
	to := off + int64(len(p))
	if inside := n.ShownSize(to) - off; n.Mappable() && inside > 0 { // a store would show the growth before its bytes
		n.store(off, p[:inside])
	}
	n.cache.Kernel.InvalidateRange(n.id, off, int64(len(p)))
}

// tail says from where on the kernel is known to have no pages. The zero value knows of no such offset.
type tail struct {
	mu      sync.Mutex
	isEmpty bool
	from    int64
	filling int // requests that may add pages
}

// Filling precedes a request that may add pages, and end follows it.
func (n *Node) Filling() (end func()) {
	n.tail.fill(1)
	return func() { n.tail.fill(-1) }
}

func (t *tail) fill(requests int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isEmpty = false
	t.filling += requests
}

// clear reports whether the kernel may have pages from an offset on. The caller then drops them.
func (t *tail) clear(from int64) (mayHavePages bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isEmpty && t.from <= from {
		return false
	}
	t.isEmpty, t.from = t.filling == 0, from
	return true
}

// AppendedAround is WroteAround for an append to a node without dirty pages. It costs nothing unless the node has been
// read since the last one. If the call goes on, a read may wait for its end with a page locked, so the wait is limited.
func (n *Node) AppendedAround(off int64, goesOn func() bool) {
	if !n.tail.clear(off) {
		return
	}
	if pages := (Range{off, math.MaxInt64}); goesOn() {
		n.dropBriefly(pages)
	} else {
		n.cache.Kernel.InvalidateRange(n.id, pages.From, pages.To-pages.From)
	}
}

// HideGrowth precedes such a write, which ends at an offset in a file of a size. end must follow the drop of its pages.
// Until then the last page may have zeros for the new bytes, so a reader must not learn the new size.
func (n *Node) HideGrowth(size, to int64) (end func()) {
	if to <= size {
		return func() {}
	}
	growth := &Range{size, to}
	n.growth.Store(growth)
	return func() { n.growth.CompareAndSwap(growth, nil) }
}

// ShownSize returns the size that the kernel may learn of a file.
func (n *Node) ShownSize(size int64) int64 {
	if growth := n.growth.Load(); growth != nil && growth.To == size {
		return growth.From
	}
	return size
}
