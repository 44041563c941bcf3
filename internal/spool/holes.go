package spool

import (
	"bytes"

	"eggsfs/client"
)

var zeros [64 << 10]byte

// Writer is a client.Writer that accepts a run of zeros as a count. Long runs are neither sent nor stored.
type Writer interface {
	client.Writer
	WriteZeros(n int64) error
}

// writeZeros appends n zeros to w, if n is positive.
func writeZeros(w Writer, n int64) error {
	if n <= 0 {
		return nil
	}
	return w.WriteZeros(n)
}

// allZeros reports whether p contains only zeros.
func allZeros(p []byte) bool {
	for len(p) > 0 {
		n := min(len(p), len(zeros))
		if !bytes.Equal(p[:n], zeros[:n]) {
			return false
		}
		p = p[n:]
	}
	return true
}

// appends reports whether a write at off, which is at or beyond f.end, counts as sequential. It does after a short gap,
// and beyond the end of the file, where "cp --sparse" and "rsync -S" leave holes. A long gap within the file indicates
// a program that sets the size first and then writes in any order.
func (f *File) appends(off int64) bool { return off-f.end <= maxGap || off >= f.size }

// Holes returns the holes that the file is known to have when it is sent.
func (f *File) Holes() []client.Hole {
	if f.HasOverlay() || f.size-f.end <= maxGap {
		return nil
	}
	return []client.Hole{{Offset: f.end, Size: f.size - f.end}}
}

// send writes the bytes [from, size) to w. Long runs of zeros are passed as a count.
func (o *overlay) send(w Writer, from, size int64) error {
	buf := make([]byte, min(size, mib))
	var gap int64 // zeros not yet sent to w
	for off := from; off < size; {
		if to := o.gapEnd(off, size); to > off {
			gap += to - off
			off = to
			continue
		}
		p := buf[:min(size-off, int64(len(buf)))]
		if err := o.read(p, off); err != nil {
			return err
		}
		off += int64(len(p))
		if allZeros(p) {
			gap += int64(len(p))
			continue
		}
		if err := writeZeros(w, gap); err != nil {
			return err
		}
		if err := writeAll(w, p); err != nil {
			return err
		}
		gap = 0
	}
	return writeZeros(w, gap)
}

// gapEnd returns the end of the unwritten or punched range that contains off, or off if there is data at off.
func (o *overlay) gapEnd(off, size int64) int64 {
	b, to := off/blockSize, blocksIn(size)
	if off < o.baseLen {
		to = min(to, o.punched.end(b))
	}
	return max(off, min(o.nextSpilled(b, to)*blockSize, size))
}
