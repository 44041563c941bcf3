package spool

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"eggsfs/internal/testing/seed"
)

// resized returns p cut or padded with zeros.
func resized(p []byte, size int) []byte {
	return append(slices.Clone(p[:min(len(p), size)]), make([]byte, max(0, size-len(p)))...)
}

func overwritten(p []byte, off int, data []byte) []byte {
	p = resized(p, max(len(p), off+len(data)))
	copy(p[off:], data)
	return p
}

// TestReplay compares Replay with making the same calls on the other version, followed by the appends. Several
// conflicts in a row must give what the last one alone gives, and leave no memory or spill file behind.
func TestReplay(t *testing.T) {
	for s := range seed.Runs(t, 200) {
		r := rand.New(rand.NewPCG(s, 0))
		random := func() []byte { return bytes.Repeat([]byte{byte(1 + r.IntN(255))}, 1+r.IntN(3*blockSize)) }
		lim := &Limits{FileMemory: r.Int64N(2) * mib, TotalMemory: mib, SpillDir: t.TempDir(), SpillMax: mib}
		base, theirs, tail := random(), random(), random()[:r.IntN(2)]
		f, c, want := New(lim), NewChanges(int64(len(base))), theirs
		f.SetBase(plainBase{bytes.NewReader(base)}, int64(len(base)))
		err := f.Load(1 << 62)
		check := func(next error) {
			if err != nil || next != nil {
				t.Fatalf("seed %d: %v, %v", s, err, next)
			}
		}
		for range r.IntN(5) {
			switch off, data := r.Int64N(4*blockSize), random(); {
			case r.IntN(3) > 0:
				check(f.Write(data, off, nil))
				c.Write(off, int64(len(data)), false)
				want = overwritten(want, int(off), data)
			case off > 0 && off < f.Size() && r.IntN(2) == 0:
				check(f.Truncate(off))
				c.Truncate(off)
				want = resized(want, int(off))
			case off < f.Size():
				check(f.Zero(off, blockSize))
				c.Zero(off, blockSize)
				want = overwritten(want, int(off), make([]byte, min(blockSize, f.Size()-off)))
			}
		}
		c.Write(f.Size(), int64(len(tail)), true)
		check(f.Write(tail, f.Size(), nil))
		for range r.IntN(3) {
			other := random()
			f.Replay(&c, plainBase{bytes.NewReader(other)}, int64(len(other)))
		}
		f.Replay(&c, plainBase{bytes.NewReader(theirs)}, int64(len(theirs)))
		got := make([]byte, f.Size())
		for off := 0; off < len(got); {
			n, err := f.Read(got[off:min(len(got), off+1+r.IntN(blockSize))], int64(off))
			check(err)
			off += n
		}
		if want = slices.Concat(want, tail); !bytes.Equal(got, want) {
			t.Errorf("seed %d: the result differs; it has %d bytes, want %d", s, len(got), len(want))
		}
		if f.Release(); lim.MemoryUsed() != 0 || lim.SpillUsed() != 0 {
			t.Errorf("seed %d: %d bytes of memory and %d of spill files are left", s, lim.MemoryUsed(), lim.SpillUsed())
		}
	}
}

// TestChangesAreBounded: too many ranges are given up, and the record says so.
func TestChangesAreBounded(t *testing.T) {
	c := NewChanges(1)
	for i := range int64(maxRanges + 1) {
		c.Write(2*i, 1, false)
	}
	if c.Exact() || c.Continues() || len(c.written) != 1 {
		t.Errorf("exact %t, continues %t, %d ranges; want false, false, 1", c.Exact(), c.Continues(), len(c.written))
	}
}
