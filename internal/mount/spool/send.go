package spool

import "context"

// maxCheckpoints limits the spans that checkpoints may split a file into. Each span costs readers a request, so a file
// with more is sent again as a whole.
const maxCheckpoints = 64

// Send writes to w all bytes that it has not received yet.
func (f *File) Send(w Writer) error { return f.send(w, nil) }

// send is Send, and passes the holes of an overlay to holes, which may be nil.
func (f *File) send(w Writer, holes *holeWriter) error {
	if f.staged() {
		return f.sendStaged(w, f.size)
	}
	if f.over != nil {
		plan, err := f.plan(w)
		if err != nil {
			return err
		}
		return (&sender{o: f.over, w: w, holes: holes, series: f.series.detected}).sendVersion(plan, f.size)
	}
	if f.stream == nil {
		if err := f.sendBuffer(w); err != nil {
			return err
		}
		if f.end == f.size {
			return nil
		}
		tail := File{lim: f.lim, stream: w, end: f.end}
		return tail.padTo(f.size)
	}
	return f.padTo(f.size)
}

// sendStaged writes to w the bytes below an offset that it has not received yet.
func (f *File) sendStaged(w Writer, to int64) error {
	err := (&sender{o: f.over, w: w}).send(f.sentTo(w), to)
	if err != nil { // after a failed read of the spill file, w is intact and has a part of the bytes
		f.checkpoint.stale = true
	}
	return err
}

// sentTo returns how many bytes of the buffer w has already received.
func (f *File) sentTo(w Writer) int64 {
	if f.checkpoint.to == w && !f.checkpoint.stale {
		return f.checkpoint.bytes
	}
	return 0
}

// invalidate records a change of the buffer at off. A writer that has received that byte becomes stale.
func (f *File) invalidate(off int64) {
	if off < f.checkpoint.bytes {
		f.checkpoint.stale = true
	}
}

// Checkpoint is Send and Save for a writer that stays open, as in fsync(2). A file that is entirely in memory stays
// there. Any other continues as a stream to w. After an error, a file that is no stream has all its bytes, and needs
// another writer.
func (f *File) Checkpoint(ctx context.Context, w Writer) (err error) {
	inMemory := f.over == nil && f.stream == nil && f.end == f.size
	if inMemory {
		err = writeAll(w, f.buffered()[f.sentTo(w):f.end])
	} else {
		err = f.send(w, &f.holes)
	}
	if err == nil {
		err = w.Save(ctx)
	}
	if err != nil {
		f.checkpoint.stale = f.stream == nil
		return err
	}
	if !f.HasOverlay() { // otherwise share.Plan bounds the parts
		f.checkpoints++
	} else if !f.over.sharesUnderlying(w.ID()) {
		f.checkpoints = 0
	}
	if inMemory {
		f.checkpoint.to, f.checkpoint.bytes, f.checkpoint.stale = w, f.end, f.checkpoints%maxCheckpoints == 0
		return nil
	}
	f.Release()
	f.end, f.stream = f.size, w
	return nil
}

// Fragmented reports whether checkpoints have split a stream into too many small spans.
func (f *File) Fragmented() bool {
	return f.stream != nil && f.checkpoints > maxCheckpoints && f.size/int64(f.checkpoints) < mib
}

// WriterStale reports whether the writer of the last checkpoint must be replaced, most often because bytes that it
// received have changed since.
func (f *File) WriterStale() bool { return f.checkpoint.stale }

// SetWriterStale overrides WriterStale, for a caller that replaces the writer or returns to an earlier one.
func (f *File) SetWriterStale(stale bool) { f.checkpoint.stale = stale }
