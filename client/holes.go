package client

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/fileattr"
)

// Hole is a long run of zeros in a file that uses no disk space.
type Hole struct{ Offset, Size int64 }

const (
	// minHole is the length in bytes from which a run of zeros becomes a hole. A hole ends the span before it, and
	// shorter spans cost too many requests.
	minHole = fileattr.MinHole
	// holeBlock bounds the bytes of a hole's blocks. Blocks of mirrored files are as large, and a repair holds them in
	// memory.
	holeBlock = 32 << 20
)

// WriteZeros appends n zeros. A long run of them is not sent and becomes a hole.
func (w *writer) WriteZeros(n int64) error {
	if n >= minHole {
		k, err := w.writeHoles(n)
		if err != nil {
			return fail("Write", w.ID(), "", err)
		}
		n -= k
	}
	for n > 0 {
		k, err := w.Write(blockio.Zeros[:min(n, int64(len(blockio.Zeros)))])
		if err != nil {
			return err
		}
		n -= int64(k)
	}
	return nil
}

// writeHoles appends as many of n zeros as fill spans of at least minHole.
func (w *writer) writeHoles(n int64) (done int64, err error) {
	w.wmu.Lock()
	defer w.wmu.Unlock()
	if err := w.usable(); err != nil {
		return 0, err
	}
	if w.spans.fill > 0 {
		if err := w.spans.sendSpan(); err != nil {
			return 0, err
		}
	}
	begin := w.spans.start
	for n-done >= minHole {
		k, err := w.spans.sendHole(n - done)
		if err != nil {
			return done, err
		}
		done += k
	}
	w.spans.addHole(begin, done)
	return done, nil
}

// addHole records that the last n bytes, from off on, are a hole.
func (s *spanStream) addHole(off, n int64) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	if last := len(s.holes) - 1; last >= 0 && s.holes[last].Offset+s.holes[last].Size == off {
		s.holes[last].Size += n
	} else {
		s.holes = append(s.holes, Hole{off, n})
	}
	s.w.attrs.touch()
}

// sendHole uploads a span of up to n zeros, and returns its size. w.wmu is held.
func (s *spanStream) sendHole(n int64) (int64, error) {
	class := s.class(min(n, eggs.MaxSpan))
	size := min(n, eggs.MaxSpan, int64(class.Parity.D)*holeBlock)
	if err := s.w.charge(s.w.ctx, s.start+size, false); err != nil {
		return 0, s.w.setError(err)
	}
	l, err := erasure.Plan(size, class.Parity, s.cell())
	if err != nil {
		return 0, s.w.setError(err)
	}
	return size, s.startUpload(class, l, blockio.EncodeZeros)
}

// holeAt returns how many bytes from off on belong to the same hole, 0 when off is in none.
func holeAt(holes []Hole, off int64) int64 {
	i, found := slices.BinarySearchFunc(holes, off, func(h Hole, off int64) int { return cmp.Compare(h.Offset, off) })
	if !found {
		i--
	}
	if i < 0 {
		return 0
	}
	return max(0, holes[i].Offset+holes[i].Size-off)
}

// Room returns the size of a file without its holes.
func (a *Attr) Room() int64 {
	size := a.Size
	for _, h := range a.Holes {
		size -= h.Size
	}
	return max(size, 0)
}
