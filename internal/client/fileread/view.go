package fileread

import "eggsfs/internal/model/erasure"

// View is the result of a zero-copy read. It must be released after use.
type View struct {
	Slices [][]byte // in file order
	lent   []lentChunk
}

// lentChunk is a read-ahead chunk to which a view refers.
type lentChunk struct {
	from  *readAhead
	chunk *chunk
}

// Share returns a use of the buffer that has exactly the view's bytes, or nil if there is none. The buffer counts as
// read-ahead only until the view is released.
func (v *View) Share() *erasure.Buffer {
	if len(v.Slices) != 1 || len(v.lent) != 1 || len(v.Slices[0]) != len(v.lent[0].chunk.buf.Bytes) {
		return nil
	}
	return v.lent[0].chunk.buf.Share()
}

// Release frees the memory. The slices must not be used any more.
func (v *View) Release() {
	for _, l := range v.lent {
		l.from.release(l.chunk)
	}
	v.Slices, v.lent = nil, nil
}

// own adds memory of the caller. It does nothing on a nil View.
func (v *View) own(p []byte) {
	if v != nil && len(p) > 0 {
		v.Slices = append(v.Slices, p)
	}
}

// lend adds a part of a chunk, which is released with the view.
func (v *View) lend(p []byte, from *readAhead, c *chunk) {
	v.Slices = append(v.Slices, p)
	v.lent = append(v.lent, lentChunk{from, c})
}
