package pagecache

import (
	"os"
	"slices"
	"sync"
	"sync/atomic"
)

// sizeState is what the mount knows of the size that the kernel has cached.
type sizeState struct {
	drops   atomic.Uint64 // of all pages
	ignored atomic.Bool   // the kernel ignores the answers to requests from before a drop, and so the new size
	mu      sync.Mutex
	change  sizeChange
}

type sizeChange struct {
	grown, shrunk bool    // by other mounts' versions, since the kernel last asked for the end of the file
	rejected      []Range // by RejectsReadAhead, since the content last changed
}

func (s *sizeState) update(change func(*sizeChange)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.change)
}

// Misplaced says that a write takes effect in other content than the kernel assumes, which may be shorter.
func (n *Node) Misplaced(shorter bool) {
	n.Outdated()
	n.size.update(func(s *sizeChange) { s.shrunk = s.shrunk || shorter })
}

// TakeGrowth reports whether other mounts have extended the file since the last call, and none has shortened it.
func (n *Node) TakeGrowth() (grown bool) {
	n.size.update(func(s *sizeChange) {
		grown = s.grown && !s.shrunk
		s.grown, s.shrunk = false, false
	})
	return grown
}

// TakeSizeIgnored reports whether the kernel has ignored a size since the last call, and so asks for it again.
func (n *Node) TakeSizeIgnored() bool { return n.size.ignored.Swap(false) }

// Drops counts the drops of all pages. The kernel passes the answer to a GETATTR that overlaps one on to stat(2), but
// does not use it. A read would then end early, and a mapping of that size in SIGBUS.
func (n *Node) Drops() uint64 { return n.size.drops.Load() }

// StoreSize makes the kernel accept the size of a file that has grown, by giving it the last byte, unless that is nil.
func (n *Node) StoreSize(size int64, last []byte, unchanged func() bool) {
	n.turn <- struct{}{}
	defer func() { <-n.turn }()
	if last != nil && !n.Stale() && unchanged() {
		n.store(size-1, last)
		if !unchanged() {
			n.cache.Drop(n.id)
		}
	}
}

// ForceSize is StoreSize for a file that other mounts write, whose recalls invalidate pages at any time.
func (n *Node) ForceSize(size int64, last []byte) {
	if last != nil {
		n.store(size-1, last)
		n.cache.Kernel.InvalidateRange(n.id, size-1, 1)
	}
}

// RejectsReadAhead reports whether a read for the page cache, which has found only got of want bytes, has to fail.
//
// After another mount's truncation, the kernel learns the size from the first short answer, and ignores the sizes in
// the answers to concurrent requests. If the first is to a request beyond the end, read(2) returns zeros up to its
// offset. No program sees the failure of read-ahead: the kernel then asks for one page at a time, in order. A repeated
// request succeeds, in case the kernel caches units of several pages.
func (n *Node) RejectsReadAhead(off int64, want, got int) (rejects bool) {
	if page := os.Getpagesize(); want <= page || want-got < page || !n.Mappable() {
		return false
	}
	n.size.update(func(s *sizeChange) {
		request := Range{off, off + int64(want)}
		if s.shrunk && !slices.Contains(s.rejected, request) {
			s.rejected, rejects = append(s.rejected, request), true
		}
	})
	return rejects
}
