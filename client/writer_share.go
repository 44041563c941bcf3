package client

import "eggsfs/internal/model/erasure"

// WriteShared is Write without a copy, for the first bytes of a file. It reports false, and does nothing, unless they
// are more than fit inline and less than a span. The capacity of b beyond its bytes may be overwritten.
func (w *writer) WriteShared(b *erasure.Buffer) bool {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	s, n := &w.spans, len(b.Bytes)
	if w.usable() != nil || s.size() > 0 || s.inline(n) || n > minWriteSpan || n >= s.limit {
		return false
	}
	if cap(b.Bytes) > 4*n { // the file was truncated, and its upload would hold far more memory than its size
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.buf != nil {
		s.buf.Release()
	}
	s.buf, s.fill = b.Share(), n // all its bytes are in use, so that grow copies it before an append
	w.attrs.touch()
	w.load.AddWritten(n)
	return true
}
