package spool

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
)

const (
	mib = 1 << 20

	// MinMemory is how many bytes each file may keep in memory once Limits.TotalMemory is exceeded. Most files of a
	// source tree fit.
	MinMemory = 64 << 10
	// maxGap is the largest gap within a file, in bytes, that a sequential writer may skip and still be streamed.
	maxGap = mib
	// maxHole is how many bytes one write or truncate may leave unwritten. A hole uses no space, but it costs one
	// request per 128 MiB, so closing a file with a hole of 1 TiB takes minutes.
	maxHole = 1 << 40
)

// Limits bounds and tracks the memory and disk space that the files of one mount share.
type Limits struct {
	FileMemory  int64  // bytes that one file may keep in memory
	TotalMemory int64  // bytes that all files together may keep in memory
	SpillDir    string // directory for spill files
	SpillMax    int64  // bytes in all spill files together
	SlotBytes   int64  // see takeSlot; 0: by TotalMemory; negative: no slots
	SendBytes   int64  // of the content that files send from local space at a time; 0: machine.LeastSendBytes

	memory      atomic.Int64 // bytes in use
	spill       atomic.Int64 // bytes in use
	spillFiles  atomic.Int64 // that are open
	diskRetryAt atomic.Int64 // see diskRetry; in ns since 1970
	slots       atomic.Int64 // bytes that are taken
	turns       turns
}

// MemoryUsed returns the bytes that all files hold in memory.
func (l *Limits) MemoryUsed() int64 { return l.memory.Load() }

// SpillUsed returns the bytes that all files hold in spill files.
func (l *Limits) SpillUsed() int64 { return l.spill.Load() }

// File holds the bytes of an open file. It is not safe for concurrent use.
type File struct {
	lim *Limits
	// size is the file's length. The bytes from end to size are zeros that have not been written yet. Without an
	// overlay, the bytes below end are in stream and tail if stream is set, and in buf otherwise.
	size        int64
	end         int64
	buf         *erasure.Buffer // of end bytes; may be nil
	stream      Writer
	tail        *tail // may be nil; it outlasts ToOverlay, as a part of the base
	slot        int64 // bytes; see takeSlot
	over        *overlay
	overwritten bool // a write went below end
	overdraws   bool // see Overdraw
	checkpoints int  // each one ends a span
	holes       holeWriter
	series      seriesDetector

	// checkpoint is the prefix of buf that Checkpoint has sent to a writer.
	checkpoint struct {
		to    Writer
		bytes int64
		stale bool // see WriterStale
	}
}

// New returns an empty file.
func New(lim *Limits) File { return File{lim: lim} }

// Size returns the file's length in bytes.
func (f *File) Size() int64 { return f.size }

// Streaming reports whether the bytes are in a Writer only, so that they are lost if that writer fails.
func (f *File) Streaming() bool { return f.stream != nil }

// HasOverlay reports whether the file is an overlay, which must be sent to an empty writer. A staged file does not
// count: like one in memory, it continues the writer of its last checkpoint.
func (f *File) HasOverlay() bool { return f.over != nil && !f.staged() }

// Reset releases the file's resources and makes it empty.
func (f *File) Reset() {
	f.Release()
	*f = New(f.lim)
}

// memoryLimit returns how many bytes the file may keep in memory now.
func (f *File) memoryLimit() int64 {
	if f.lim.memory.Load() > f.lim.TotalMemory {
		return MinMemory
	}
	return f.lim.FileMemory
}

// Release frees the buffer, the spill file and the base. Size is unaffected.
func (f *File) Release() {
	f.setBuffer(nil)
	if f.over != nil {
		f.over.close()
		f.over = nil
	}
	f.stream = nil
	f.dropTail()
	if f.slot > 0 {
		f.shrinkSlot(0)
	}
}

// Write writes p at off. It calls writer when it starts streaming. If writer is nil, it uses an overlay instead.
func (f *File) Write(p []byte, off int64, writer func() (Writer, error)) error {
	to := off + int64(len(p))
	if off < 0 || to < off || off-f.size > maxHole {
		return eggs.E("fuse.write", eggs.TooLarge, "the hole is too large")
	}
	if len(p) == 0 {
		return nil
	}
	if off < f.end {
		f.overwritten = true
	}
	sequential := writer != nil && !f.overwritten && f.appends(off)
	switch {
	case f.staged() && sequential:
		return f.extend(p, off, writer)
	case f.over != nil:
		f.over.staged = false
	case f.stream != nil:
		if off >= f.end && f.appends(off) {
			return f.continueStream(p, off)
		}
	case sequential:
		return f.extend(p, off, writer)
	case to <= max(f.memoryLimit(), f.end):
		f.writeBuffer(p, off)
		return nil
	}
	if err := f.admit(int64(len(p))); err != nil {
		return err
	}
	if err := f.ToOverlay(); err != nil {
		return err
	}
	if err := f.over.write(p, off); err != nil {
		return err
	}
	f.size = max(f.size, to)
	return nil
}

// AvoidStream makes a file that outgrows its memory an overlay, as if it had been written out of order.
func (f *File) AvoidStream() { f.overwritten = true }

// extend is a sequential write to a file that is no stream yet.
func (f *File) extend(p []byte, off int64, writer func() (Writer, error)) error {
	if f.keep(p, off, f.lim.FileMemory) {
		return nil
	}
	if !f.takeSlot() && f.keep(p, off, maxTail) {
		return nil
	}
	w, err := writer()
	if err != nil {
		return err
	}
	if f.slot > 0 {
		f.fitSlot(w)
		return f.append(w, p, off)
	}
	return f.writeThrough(w, p, off)
}

// continueStream is a sequential write to a stream.
func (f *File) continueStream(p []byte, off int64) error {
	if f.slot == 0 && f.takeSlot() {
		f.fitSlot(f.stream)
	}
	if f.slot > 0 {
		return f.append(f.stream, p, off)
	}
	if f.appendToTail(p, off) {
		return nil
	}
	return f.writeThrough(f.stream, p, off)
}

// startStream moves the bytes of a file in memory, or of a staged one, to w.
func (f *File) startStream(w Writer) error {
	if f.staged() {
		if err := f.sendStaged(w, f.end); err != nil {
			return err
		}
		f.over.close()
	} else if err := writeAll(w, f.buffered()[f.sentTo(w):]); err != nil {
		return err
	}
	f.setBuffer(nil)
	f.stream, f.over = w, nil
	return nil
}

// append streams p to w, after all earlier bytes and zeros up to off.
func (f *File) append(w Writer, p []byte, off int64) error {
	if f.stream == nil {
		if err := f.startStream(w); err != nil {
			return err
		}
	}
	if err := f.padTo(off); err != nil {
		return err
	}
	if err := writeAll(f.stream, p); err != nil {
		return err
	}
	f.end += int64(len(p))
	f.size = max(f.size, f.end)
	return nil
}

// padTo streams the tail, and zeros up to off.
func (f *File) padTo(off int64) error {
	if err := f.sendTail(); err != nil {
		return err
	}
	if off <= f.end {
		return nil
	}
	if err := f.holes.write(f.stream, off-f.end); err != nil {
		return err
	}
	f.end = off
	return nil
}

func writeAll(w Writer, p []byte) error {
	if len(p) == 0 {
		return nil
	}
	n, err := w.Write(p)
	if err == nil && n < len(p) {
		err = &eggs.Error{Op: "fuse.write", Inode: w.ID(), Kind: eggs.IO, Err: io.ErrShortWrite}
	}
	return err
}

// ToOverlay converts the file to an overlay. A stream becomes the base, so its bytes can be sent to another writer.
func (f *File) ToOverlay() error {
	if f.over != nil {
		return nil
	}
	o := &overlay{lim: f.lim}
	if f.stream != nil {
		o.base, o.baseLen, o.fragmented = streamBase{f.stream, f.tail}, f.end, f.Fragmented()
	} else if buf := f.buffered(); len(buf) > 0 {
		if err := o.write(buf, 0); err != nil {
			o.close()
			return err
		}
	}
	f.setBuffer(nil)
	f.stream, f.over = nil, o
	return nil
}

// Truncate shortens the file or extends it with zeros.
func (f *File) Truncate(size int64) error {
	if size-f.size > maxHole {
		return eggs.E("fuse.truncate", eggs.TooLarge, "the hole is too large")
	}
	if size == 0 && f.over != nil && f.over.base == nil {
		f.Release()
		f.end = 0
		f.invalidate(0)
	}
	switch {
	case f.over != nil:
		if err := f.over.truncate(size); err != nil {
			return err
		}
		if f.staged() {
			f.invalidate(size)
			f.end = min(f.end, size)
		}
	case size >= f.end:
	case f.stream != nil:
		if err := f.ToOverlay(); err != nil {
			return err
		}
		if err := f.over.truncate(size); err != nil {
			return err
		}
	default:
		f.invalidate(size)
		f.resize(size)
		f.end = size
	}
	f.size = size
	return nil
}

// Zero fills n bytes at off with zeros. It does not extend the file.
func (f *File) Zero(off, n int64) error {
	n = min(n, f.size-off)
	if off < 0 || n <= 0 || (f.over == nil || f.staged()) && off >= f.end {
		return nil
	}
	if f.staged() {
		f.invalidate(off)
	}
	if f.over == nil && f.stream == nil {
		f.invalidate(off)
		clear(f.resize(f.end)[off:min(off+n, f.end)])
		return nil
	}
	if off%blockSize != 0 || n%blockSize != 0 {
		if err := f.admit(min(n, 2*blockSize)); err != nil {
			return err
		}
	}
	if err := f.ToOverlay(); err != nil {
		return err
	}
	return f.over.zero(off, n)
}

// Load reads the base into memory, where changes are cheapest, if it is unmodified and has up to most bytes.
func (f *File) Load(most int64) error {
	if f.over == nil || f.over.file != nil || f.over.baseLen != f.size || f.size > min(f.memoryLimit(), most) {
		return nil
	}
	whole := File{lim: f.lim, size: f.size, end: f.size}
	if err := f.over.read(whole.resize(f.size), 0); err != nil {
		whole.Release()
		return err
	}
	f.Release()
	*f = whole
	return nil
}

// Read reads into p from off and returns the number of bytes read. A short read at the end of the file is not an error.
func (f *File) Read(p []byte, off int64) (int, error) {
	return f.ReadContext(context.Background(), p, off)
}

// ReadContext is Read that passes ctx to the base, if that has a method ReadAtContext.
func (f *File) ReadContext(ctx context.Context, p []byte, off int64) (int, error) {
	if off >= f.size {
		return 0, nil
	}
	p = p[:min(int64(len(p)), f.size-off)]
	if f.over != nil {
		return len(p), f.over.readOver(contextBase{ctx, f.over.base}, p, off)
	}
	have := p[:max(0, min(int64(len(p)), f.end-off))]
	clear(p[len(have):])
	if f.stream != nil {
		return len(p), readFull(streamBase{f.stream, f.tail}, have, off)
	}
	if len(have) > 0 {
		copy(have, f.buffered()[off:])
	}
	return len(p), nil
}

// readFull reads exactly len(p) bytes. A short read is an I/O error, not the end of the file.
func readFull(r io.ReaderAt, p []byte, off int64) error {
	if len(p) == 0 {
		return nil
	}
	n, err := r.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return &eggs.Error{Op: "fuse.read", Kind: eggs.IO, Err: io.ErrUnexpectedEOF}
	}
	return err
}
