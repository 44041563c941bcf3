package vfs

import "os"

// RejectsReadAhead reports whether a read for the page cache, which has found only got of want bytes, has to fail.
//
// After another mount's truncation, the kernel learns the size from the first short answer, and ignores the sizes in
// the answers to concurrent requests. If the first is to a request beyond the end, read(2) returns zeros up to its
// offset. No program sees the failure of read-ahead: the kernel then asks for one page at a time, in order. A repeated
// request succeeds, in case the kernel caches units of several pages.
func (h *Handle) RejectsReadAhead(off int64, want, got int) bool {
	if page := os.Getpagesize(); want <= page || want-got < page || h.direct.Load() {
		return false
	}
	f, _ := h.fs.fileFor(h)
	if f == nil || !f.mappable.Load() {
		return false
	}
	f.io.Lock()
	defer f.io.Unlock()
	c, request := f.changeable.Load(), byteRange{off, off + int64(want)}
	if c == nil || !c.shrunk || c.rejectedReads[request] {
		return false
	}
	if c.rejectedReads == nil {
		c.rejectedReads = map[byteRange]bool{}
	}
	c.rejectedReads[request] = true
	return true
}
