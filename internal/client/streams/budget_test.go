package streams

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/seed"
)

var (
	narrow = Shape{MinSpan, MaxSpan, eggs.Parity{D: 4, P: 2}}
	wide   = Shape{10 << 20, MaxSpan, eggs.Parity{D: 10, P: 4}}
	copies = Shape{MinSpan, MaxSpan, eggs.Parity{D: 1, P: 2}}
)

// TestShares: streams give up pipelining before span size, and never go below their shortest span.
func TestShares(t *testing.T) {
	for _, c := range []struct {
		shape                 Shape
		streams, mib, uploads int
	}{
		{narrow, 2, 32, 3},
		{narrow, 4, 32, 1},
		{narrow, 8, 32, 0},
		{narrow, 9, 24, 0},
		{narrow, 16, 16, 0},
		{narrow, 32, 8, 0},
		{narrow, 200, 4, 0},
		{wide, 16, 16, 0},
		{wide, 200, 10, 0},
		{copies, 12, 32, 0},
	} {
		b, all := NewBudget(0), make([]*Stream, c.streams)
		for i := range all {
			all[i] = b.Join(c.shape)
		}
		for _, s := range all {
			if uploads, size := s.Uploads(), s.Reserve(0, MaxSpan); uploads != c.uploads || size != c.mib<<20 {
				t.Fatalf("%+v: spans of %d bytes, %d uploads", c, size, uploads)
			}
		}
	}
}

// TestShortFilesTakeLess: if one longest span of each stream fits, each gets it.
func TestShortFilesTakeLess(t *testing.T) {
	b := NewBudget(0)
	for range 28 {
		b.Join(Shape{MinSpan, 8 << 20, narrow.Parity}).Reserve(0, MaxSpan)
	}
	if size := b.Join(narrow).Reserve(0, MaxSpan); size != MaxSpan {
		t.Errorf("a span of %d bytes", size)
	}
}

// TestBound: in any order of events, the spans stay within the documented bound, and all memory is returned.
func TestBound(t *testing.T) {
	type file struct {
		stream  *Stream
		size    int
		uploads []func()
	}
	await := func(f *file, left int) {
		for ; len(f.uploads) > left; f.uploads = f.uploads[1:] {
			f.uploads[0]()
		}
	}
	rng := seed.Rand(t, 0)
	for n := 1; n <= 200; n++ {
		b, files := NewBudget(0), make([]file, n)
		for step := range 1000 {
			f := &files[rng.IntN(min(n, 1+step/4))]
			switch {
			case f.stream == nil:
				f.stream = b.Join(narrow)
			case f.size > 0 && rng.IntN(2) == 0:
				f.uploads = append(f.uploads, f.stream.Send(f.size))
				f.size = 0
			default:
				await(f, f.stream.Uploads())
				f.size = f.stream.Reserve(f.size, MaxSpan)
			}
			if bound := int64(432+6*n) << 20; b.used > bound {
				t.Fatalf("%d streams hold %d bytes, more than %d", n, b.used, bound)
			}
		}
		for _, f := range files {
			if f.stream != nil {
				f.stream.Leave()
				await(&f, 0)
			}
		}
		if b.used != 0 || b.demand != 0 {
			t.Fatalf("%d streams leave %d bytes reserved and %d demanded", n, b.used, b.demand)
		}
	}
}
