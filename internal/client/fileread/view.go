package fileread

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
