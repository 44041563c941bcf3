package spool

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/share"
)

const (
	// minSeparateHole is the size in bytes from which a hole is worth the requests for a scratch file.
	minSeparateHole = 8 * mib
	// maxSeparateHoles bounds the extents that the holes of a stream add to each later version.
	maxSeparateHoles = 64
)

// Scratch creates files that are never linked, and only hold spans for other files.
type Scratch interface {
	// Create returns an empty writer. beside is client.CreateOptions.Beside.
	Create(beside eggs.InodeID) (Writer, error)
}

// SeparateHoles makes a stream share its large holes from scratch files, until the next Reset, Load or Replay. Holes
// count in the size of their holder. A stream that held its own would look mostly unused once other mounts have filled
// them, and would be sent again.
func (f *File) SeparateHoles(s Scratch) { f.holes.scratch = s }

// holeWriter writes the holes of a stream. A nil one leaves them all in the stream.
type holeWriter struct {
	scratch   Scratch // may be nil
	separated int
}

// write appends n zeros to w.
func (h *holeWriter) write(w Writer, n int64) error {
	if h == nil || h.scratch == nil || n < minSeparateHole || h.separated == maxSeparateHoles {
		return writeZeros(w, n)
	}
	holder, err := h.scratch.Create(w.ID())
	if err != nil {
		return writeZeros(w, n)
	}
	defer holder.Abort()
	h.separated++
	if holder.WriteZeros(n) != nil || holder.EndSpan() != nil {
		return writeZeros(w, n)
	}
	src, err := holder.Source()
	if err != nil {
		return writeZeros(w, n)
	}
	extents, err := w.Extents(src, []share.Range{{Size: n}})
	if err != nil || len(extents) != 1 || extents[0].Size != n || !w.CanShare(extents[0]) {
		return writeZeros(w, n)
	}
	if err := w.Share(src, extents[0]); err != nil {
		return err
	}
	return w.Flush()
}
