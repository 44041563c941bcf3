package client

import (
	"io"
	"iter"

	"eggsfs/internal/model/erasure"
)

// pieceSize is the bytes that Pieces reads at a time. Read-ahead has chunks of that size.
const pieceSize = 1 << 20

// Pieces yields the bytes [from, to) of a file in order, without a copy if r is a Viewer. A piece is valid only until
// the next one, and must not be changed. An error comes last; it is io.ErrUnexpectedEOF if the file ends before to.
func Pieces(r Reader, from, to int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if from >= to {
			return
		}
		buf := erasure.NewBuffer(int(min(to-from, pieceSize)))
		defer buf.Release()
		for off, more := from, true; more && off < to; {
			p := buf.Bytes[:min(to-off, pieceSize-off%pieceSize)]
			more = yieldRange(r, p, off, yield)
			off += int64(len(p))
		}
	}
}

// yieldRange yields the len(p) bytes from off on, and reports whether Pieces goes on. It may overwrite p.
func yieldRange(r Reader, p []byte, off int64, yield func([]byte, error) bool) bool {
	view, err := viewOf(r, p, off)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer view.Release()
	for _, piece := range view.Slices {
		if !yield(piece, nil) {
			return false
		}
	}
	if view.Len() < len(p) {
		yield(nil, io.ErrUnexpectedEOF)
		return false
	}
	return true
}

// viewOf is Viewer.View for any Reader.
func viewOf(r Reader, p []byte, off int64) (*View, error) {
	if v, ok := r.(Viewer); ok {
		return v.View(p, off)
	}
	n, err := r.ReadAt(p, off)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return &View{Slices: [][]byte{p[:n]}}, nil
}
