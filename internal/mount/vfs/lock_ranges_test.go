package vfs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/testing/seed"
)

// show writes locks as owner, R or W, and the range.
func (r lockRanges) show() string {
	slices.SortFunc(r, func(a, b fileLock) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.Owner, b.Owner)) })
	var words []string
	for _, x := range r {
		kind := "R"
		if x.Write {
			kind = "W"
		}
		words = append(words, fmt.Sprintf("%d%s%d-%d", x.Owner, kind, x.Start, x.End))
	}
	return strings.Join(words, " ")
}

func TestRanges(t *testing.T) {
	const last = 1<<63 - 1 // to the end of the file
	for _, c := range []struct {
		have   lockRanges
		do     fileLock
		unlock bool
		want   string
	}{
		{nil, fileLock{Start: 0, End: last, Owner: 1}, false, "1R0-9223372036854775807"},
		{lockRanges{{Start: 0, End: last, Owner: 1}}, fileLock{Start: 5, End: 9, Owner: 1}, true, "1R0-4 1R10-9223372036854775807"},
		{lockRanges{{Start: 0, End: 9, Owner: 1}}, fileLock{Start: 3, End: 5, Owner: 1, Write: true}, false, "1R0-2 1W3-5 1R6-9"},
		{lockRanges{{Start: 0, End: 9, Owner: 1}}, fileLock{Start: 10, End: 12, Owner: 1}, false, "1R0-12"},
		{lockRanges{{Start: 10, End: 12, Owner: 1}}, fileLock{Start: 0, End: 9, Owner: 1}, false, "1R0-12"},
		{lockRanges{{Start: 0, End: 9, Owner: 1}}, fileLock{Start: 10, End: 12, Owner: 2}, false, "1R0-9 2R10-12"},
		{lockRanges{{Start: 0, End: 9, Owner: 1}}, fileLock{Start: 11, End: 12, Owner: 1}, false, "1R0-9 1R11-12"},
		{lockRanges{{Start: 0, End: 9, Owner: 1}}, fileLock{Start: 0, End: last, Owner: 2}, true, "1R0-9"},
		{lockRanges{{Start: 0, End: 9, Owner: 1}}, fileLock{Start: 0, End: last, Owner: 1}, true, ""},
	} {
		got := c.have.with(c.do)
		if c.unlock {
			got = c.have.without(c.do.Owner, c.do.Start, c.do.End)
		}
		if got.show() != c.want {
			t.Errorf("%s and %+v: %s, want %s", c.have.show(), c.do, got.show(), c.want)
		}
	}
}

// Whatever two owners do to a few bytes, each byte is locked as in a table of single bytes.
func TestRangesByByte(t *testing.T) {
	const size = 12
	rng := seed.Rand(t, 0)
	var r lockRanges
	var model [2][size]int // 0, or 1 + writes
	for step := range 5000 {
		owner, a, b := rng.IntN(2), rng.IntN(size), rng.IntN(size)
		kind := rng.IntN(3)
		a, b = min(a, b), max(a, b)
		l := fileLock{Start: uint64(a), End: uint64(b), Owner: uint64(owner), Write: kind == 2}
		against := false
		for i := a; i <= b; i++ {
			against = against || kind > 0 && model[1-owner][i]+kind > 2
		}
		if got := kind > 0 && len(r.conflicts(l)) > 0; got != against {
			t.Fatalf("step %d: %s against %+v: %v", step, r.show(), l, got)
		}
		switch {
		case against:
			continue
		case kind == 0:
			r = r.without(l.Owner, l.Start, l.End)
		default:
			r = r.with(l)
		}
		for i := a; i <= b; i++ {
			model[owner][i] = kind
		}
		var want lockRanges
		for o, bytes := range model {
			for i, kind := range bytes {
				if n := len(want) - 1; i > 0 && kind > 0 && bytes[i-1] == kind {
					want[n].End++
				} else if kind > 0 {
					want = append(want, fileLock{Start: uint64(i), End: uint64(i), Owner: uint64(o), Write: kind == 2})
				}
			}
		}
		if r.show() != want.show() {
			t.Fatalf("step %d: %s, want %s", step, r.show(), want.show())
		}
	}
}

// TestUnion compares unions with one flag for each byte.
func TestUnion(t *testing.T) {
	rng := seed.Rand(t, 0)
	for range 500 {
		var u lockUnion
		var want [24]int // 1: read, 2: write
		for range rng.IntN(6) {
			r := client.LockRange{Start: rng.Uint64N(24), Write: rng.IntN(2) == 0}
			r.End = r.Start + rng.Uint64N(24-r.Start)
			covered, level := true, map[bool]int{false: 1, true: 2}[r.Write]
			for i := r.Start; i <= r.End; i++ {
				covered, want[i] = covered && want[i] >= level, max(want[i], level)
			}
			if u.covers(r) != covered {
				t.Fatalf("%v covers %v: got %t", u, r, !covered)
			}
			u = u.plus(r)
		}
		var minimal lockUnion
		for i, level := range want {
			switch {
			case level == 0:
			case i > 0 && want[i-1] == level:
				minimal[len(minimal)-1].End++
			default:
				minimal = append(minimal, client.LockRange{Start: uint64(i), End: uint64(i), Write: level == 2})
			}
		}
		if !slices.Equal(u, minimal) {
			t.Fatalf("got %v, want %v", u, minimal)
		}
	}
}
