package client

import (
	"io"
	"iter"

	"eggsfs/internal/client/piececache"
	"eggsfs/internal/model/erasure"
)

// pieceSize is the bytes that Pieces reads at a time. Read-ahead has chunks of that size.
const pieceSize = 1 << 20

// Pieces yields the bytes [from, to) of a file in order, without a copy if r is a Viewer. A piece is valid only until
// the next one, and must not be changed. An error comes last; it is io.ErrUnexpectedEOF if the file ends before to.
func Pieces(r Reader, from, to int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) { readPieces(r, from, to, nil, yield) }
}

// CachedPieces is Pieces through a cache, for a reader of a Client that has read nothing yet. It fetches all that
// follows the first missing piece, and adds it to the cache. The ends of the range cut their pieces, which so serve
// only a range that ends there too.
func CachedPieces(cache *piececache.Cache, file Reader, from, to int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		r, off := file.(reader), from
		for ; off < to; off = pieceEnd(off, to) {
			content, release := cache.Get(piececache.Key{File: r.File(), From: off, To: pieceEnd(off, to)})
			if content == nil {
				break
			}
			r.load.AddRead(len(content))
			more := yield(content, nil)
			release()
			if !more {
				return
			}
		}
		r.Expect(off, to)
		readPieces(r, off, to, func(off int64, v *View) {
			cache.Add(piececache.Key{File: r.File(), From: off, To: off + int64(v.Len())}, v.buffer())
		}, yield)
	}
}

// pieceEnd returns where the piece ends that begins at off, in a range that ends at to.
func pieceEnd(off, to int64) int64 { return min(to, off-off%pieceSize+pieceSize) }

// readPieces does the work of Pieces. keep, which may be nil, sees each complete piece before it is yielded.
func readPieces(r Reader, from, to int64, keep func(off int64, v *View), yield func([]byte, error) bool) {
	if from >= to {
		return
	}
	buf := erasure.NewBuffer(int(min(to-from, pieceSize)))
	defer buf.Release()
	for off, more := from, true; more && off < to; off = pieceEnd(off, to) {
		more = yieldRange(r, buf.Bytes[:pieceEnd(off, to)-off], off, keep, yield)
	}
}

// yieldRange yields the len(p) bytes from off on, and reports whether Pieces goes on. It may overwrite p.
func yieldRange(r Reader, p []byte, off int64, keep func(int64, *View), yield func([]byte, error) bool) bool {
	view, err := viewOf(r, p, off)
	if err != nil {
		yield(nil, err)
		return false
	}
	defer view.Release()
	if keep != nil && view.Len() == len(p) {
		keep(off, view)
	}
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

// buffer returns the view's bytes in a buffer that the caller releases. It copies them unless they are a whole chunk of
// read-ahead.
func (v *View) buffer() *erasure.Buffer {
	if chunk := v.lent.Share(); chunk != nil {
		return chunk
	}
	b := erasure.NewBuffer(v.Len())
	rest := b.Bytes
	for _, s := range v.Slices {
		rest = rest[copy(rest, s):]
	}
	return b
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
