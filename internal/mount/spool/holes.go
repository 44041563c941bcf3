package spool

import (
	"bytes"

	"eggsfs/client"
)

var zeros [64 << 10]byte

// Writer is where a File is sent. It accepts a run of zeros as a count, a buffer without a copy, and shared spans.
type Writer = client.FileWriter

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

// sender writes bytes of an overlay to a writer.
type sender struct {
	o     *overlay
	w     Writer
	cuts  []int64 // see share.Plan
	buf   []byte
	holes *holeWriter // may be nil

	series bool // see seriesDetector
}

// send writes the bytes [from, to). Long runs of zeros are passed as a count.
func (s *sender) send(from, to int64) error {
	if n := min(to-from, mib); int64(len(s.buf)) < n {
		s.buf = make([]byte, n)
	}
	var gap int64 // zeros not yet sent to w
	for off := from; off < to; {
		if end := s.o.gapEnd(off, to); end > off {
			gap += end - off
			off = end
			continue
		}
		for len(s.cuts) > 0 && s.cuts[0] <= off {
			s.cuts = s.cuts[1:]
		}
		p, cut := s.buf[:min(to-off, int64(len(s.buf)))], false
		if len(s.cuts) > 0 && s.cuts[0]-off <= int64(len(p)) {
			p, cut = p[:s.cuts[0]-off], true
		}
		if err := s.o.read(p, off); err != nil {
			return err
		}
		off += int64(len(p))
		needsCut := s.series && cut && gap+int64(len(p)) < mib // a series without fill values advances into zeros
		if allZeros(p) && !needsCut {                          // a cut would divide a hole
			gap += int64(len(p))
			continue
		}
		// Another mount may write the zeros with which p begins, so they must not be in a long span.
		afterHole := s.holes != nil && gap >= minSeparateHole && p[0] == 0
		endsSpan := cut && off < to
		err := s.holes.write(s.w, gap)
		if gap = 0; err == nil {
			err = writeAll(s.w, p)
		}
		if err == nil && (endsSpan || afterHole) {
			err = s.w.EndSpan()
		}
		if err != nil {
			return err
		}
	}
	return s.holes.write(s.w, gap)
}

// gapEnd returns the end of the unwritten or punched range that contains off, or off if there is data at off.
func (o *overlay) gapEnd(off, size int64) int64 {
	b, to := off/blockSize, blocksIn(size)
	if off < o.baseLen {
		to = min(to, o.punched.end(b))
	}
	return max(off, min(o.nextSpilled(b, to)*blockSize, size))
}
