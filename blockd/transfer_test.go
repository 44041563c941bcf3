package blockd

import (
	"testing"
	"unsafe"
)

// TestHugePages: huge pages are aligned, whole and never shared, and bounded in number:
// a block for which there is none is received through a small buffer.
func TestHugePages(t *testing.T) {
	h := hugePages{limit: maxHuge, keep: idleHuge}
	var pages [][]byte
	for i := range maxHuge {
		p := h.take()
		if len(p) != hugePage || uintptr(unsafe.Pointer(&p[0]))%hugePage != 0 {
			t.Fatalf("page %d: %d bytes at %p", i, len(p), &p[0])
		}
		p[0], p[hugePage-1] = byte(i), byte(i)
		pages = append(pages, p)
	}
	if h.take() != nil {
		t.Fatal("one more than there may be")
	}
	for i, p := range pages {
		if p[0] != byte(i) || p[hugePage-1] != byte(i) {
			t.Fatalf("page %d was given twice", i)
		}
		h.give(p)
	}
	if len(h.idle) != idleHuge || h.out != 0 || h.take() == nil {
		t.Fatalf("%d idle, %d out", len(h.idle), h.out)
	}
}
