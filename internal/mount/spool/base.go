package spool

import (
	"context"
	"io"

	"eggsfs/internal/model/share"
)

// Base is content that an overlay builds on, and whose spans the next version may share. It is closed on release.
type Base interface {
	io.ReaderAt
	io.Closer
	share.Provider
}

// contextBase is a Base for one read that can be canceled.
type contextBase struct {
	ctx  context.Context
	base Base
}

func (c contextBase) ReadAt(p []byte, off int64) (int, error) {
	type cancelable interface {
		ReadAtContext(ctx context.Context, p []byte, off int64) (int, error)
	}
	if base, ok := c.base.(cancelable); ok {
		return base.ReadAtContext(c.ctx, p, off)
	}
	return c.base.ReadAt(p, off)
}

// streamBase is what was streamed to a writer, as a Base.
type streamBase struct {
	Writer
	tail *tail // may be nil; like the bytes in the Writer's buffer, it is in no span and cannot be shared
}

// ReadAt reads from the Writer and the tail.
func (s streamBase) ReadAt(p []byte, off int64) (int, error) {
	if s.tail == nil || off+int64(len(p)) <= s.tail.from {
		return s.Writer.ReadAt(p, off)
	}
	sent := max(s.tail.from-off, 0)
	if err := readFull(s.Writer, p[:sent], off); err != nil {
		return 0, err
	}
	n, err := s.tail.bytes.Read(p[sent:], off+sent-s.tail.from)
	return int(sent) + n, err
}

// Close leaves the writer to its owner: see AdoptWriter.
func (streamBase) Close() error { return nil }

// SetBase makes an empty file an overlay on size bytes of base.
func (f *File) SetBase(base Base, size int64) {
	f.size, f.end = size, size
	f.over = &overlay{lim: f.lim, base: base, baseLen: size}
}

// Rebase makes base, the published copy of the file, the base for further changes. A file in memory of up to most
// bytes stays there and ignores base.
func (f *File) Rebase(base Base, most int64) {
	if f.over == nil && f.stream == nil && f.size <= most {
		return
	}
	size := f.size
	f.Release()
	f.size, f.end = size, size
	f.over = &overlay{lim: f.lim, base: base, baseLen: size}
}

// HasBase reports whether the file is an overlay on a base.
func (f *File) HasBase() bool { return f.over != nil && f.over.base != nil }

// AdoptWriter takes ownership of w if it is the base, and reports whether it did. The writer is aborted when the base
// is released.
func (f *File) AdoptWriter(w Writer) bool {
	if f.over == nil || f.over.base != (streamBase{w, f.tail}) {
		return false
	}
	f.over.adopted = w
	return true
}

// AdoptedWriter returns the writer that AdoptWriter took, also before a Replay, or nil.
func (f *File) AdoptedWriter() Writer {
	if f.over == nil {
		return nil
	}
	if m := f.over.merged; m != nil {
		return m.mine.AdoptedWriter()
	}
	return f.over.adopted
}

// Unchanged returns the base if that has all n bytes from off on, and otherwise nil.
func (f *File) Unchanged(off, n int64) Base {
	if f.over == nil || off+n > min(f.over.baseLen, f.size) {
		return nil
	}
	for b := off / blockSize; b*blockSize < off+n; b++ {
		if f.over.sourceOf(b) != inBase {
			return nil
		}
	}
	return f.over.base
}
