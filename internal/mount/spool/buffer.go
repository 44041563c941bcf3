package spool

import "eggsfs/internal/model/erasure"

// sendBuffer writes to w the bytes in memory that it has not received yet. Only one writer at a time shares the buffer,
// since it puts the padding of its span behind the bytes.
func (f *File) sendBuffer(w Writer) error {
	sent := f.sentTo(w)
	if sent == 0 && f.buf != nil && !f.buf.Shared() && w.WriteShared(f.buf) {
		return nil
	}
	return writeAll(w, f.buffered()[sent:f.end])
}

// writeBuffer writes to a file in memory.
func (f *File) writeBuffer(p []byte, off int64) {
	to := off + int64(len(p))
	buf := f.resize(max(f.end, to))
	if off > f.end {
		clear(buf[f.end:off])
	}
	f.invalidate(off)
	copy(buf[off:], p)
	f.end = max(f.end, to)
	f.size = max(f.size, to)
}

// buffered returns the bytes in memory, for reading.
func (f *File) buffered() []byte {
	if f.buf == nil {
		return nil
	}
	return f.buf.Bytes
}

// resize sets the buffer's length, and returns it for writing. The caller must overwrite all bytes that are added: they
// may be another file's.
func (f *File) resize(n int64) []byte {
	old := f.buffered()
	switch {
	case n == 0:
		f.setBuffer(nil)
		return nil
	case n > int64(cap(old)) || f.buf.Shared():
		next := erasure.NewBuffer(int(max(n, min(2*int64(len(old)), f.lim.FileMemory))))
		copy(next.Bytes, old)
		f.setBuffer(next)
	}
	f.buf.Bytes = f.buf.Bytes[:n]
	return f.buf.Bytes
}

// setBuffer releases the buffer, and accounts for the capacity of the next one, which may be nil.
func (f *File) setBuffer(next *erasure.Buffer) {
	before := cap(f.buffered())
	if f.buf != nil {
		f.buf.Release()
	}
	f.buf = next
	f.lim.memory.Add(int64(cap(f.buffered()) - before))
}
