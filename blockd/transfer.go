package blockd

import (
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// hugePage is both the size and the alignment of a processor's huge page.
	hugePage = 2 << 20
	// maxHuge is how many blocks are received through huge pages at a time: two for each of a few
	// dozen streams. More are received through small buffers, slower.
	maxHuge = 32
	// idleHuge is how many huge pages a node keeps for the next blocks.
	idleHuge = 8
)

// hugePages are buffers through which large blocks pass with direct I/O. A disk transfers such
// a page in one piece, while small pages are a list of pieces. Without the page cache (see directBytes)
// that is nearly twice as fast and costs half the CPU time; from small pages nothing is gained
// over the page cache.
type hugePages struct {
	limit, keep int // pages in use, and idle

	mu   sync.Mutex
	idle [][]byte
	out  int
}

var huge = hugePages{limit: maxHuge, keep: idleHuge}

// take returns a huge page, or nil when there are enough in use or the system has none.
func (h *hugePages) take() []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.out == h.limit {
		return nil
	}
	if n := len(h.idle); n > 0 {
		p := h.idle[n-1]
		h.idle = h.idle[:n-1]
		h.out++
		return p
	}
	p := mapHuge()
	if p != nil {
		h.out++
	}
	return p
}

// give returns a huge page that nobody uses any more.
func (h *hugePages) give(p []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.out--
	if len(h.idle) < h.keep {
		h.idle = append(h.idle, p)
		return
	}
	_ = unix.MunmapPtr(unsafe.Pointer(unsafe.SliceData(p)), hugePage)
}

// transferFor returns memory through which a block of size bytes is received.
func transferFor(size uint32) (buf []byte, free func()) {
	if size >= hugePage {
		if p := huge.take(); p != nil {
			return p, func() { huge.give(p) }
		}
	}
	b := transfers.Get().(*[transferBytes]byte)
	return b[:], func() { transfers.Put(b) }
}

// mapHuge asks the kernel for an aligned range, which it then fills with one huge page if it
// can. If it cannot, small ones do the same, slower.
func mapHuge() []byte {
	const protection, kind = unix.PROT_READ | unix.PROT_WRITE, unix.MAP_ANON | unix.MAP_PRIVATE
	all, err := unix.MmapPtr(-1, 0, nil, 2*hugePage, protection, kind)
	if err != nil {
		return nil
	}
	before := -uintptr(all) % hugePage
	if before > 0 {
		_ = unix.MunmapPtr(all, before)
	}
	page := unsafe.Add(all, before)
	_ = unix.MunmapPtr(unsafe.Add(page, hugePage), hugePage-before)
	p := unsafe.Slice((*byte)(page), hugePage)
	_ = unix.Madvise(p, unix.MADV_HUGEPAGE)
	return p
}
