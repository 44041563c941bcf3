package spool

import (
	"slices"
	"sort"
)

// interval is the blocks or bytes [from, to) of a file.
type interval struct{ from, to int64 }

// ranges is a set of blocks or bytes, stored as sorted, non-adjacent intervals.
type ranges []interval

// with adds a range. It may modify r.
func (r ranges) with(x interval) ranges {
	i := sort.Search(len(r), func(i int) bool { return r[i].to >= x.from })
	j := sort.Search(len(r), func(j int) bool { return r[j].from > x.to })
	if i < j {
		x = interval{min(x.from, r[i].from), max(x.to, r[j-1].to)}
	}
	return slices.Replace(r, i, j, x)
}

// end returns the first element from b on that is not in the set.
func (r ranges) end(b int64) int64 {
	if i := sort.Search(len(r), func(i int) bool { return r[i].to > b }); i < len(r) && r[i].from <= b {
		return r[i].to
	}
	return b
}

func (r ranges) has(b int64) bool { return r.end(b) > b }

// below removes the elements from b on. It may modify r.
func (r ranges) below(b int64) ranges {
	r = r[:sort.Search(len(r), func(i int) bool { return r[i].from >= b })]
	if len(r) > 0 {
		r[len(r)-1].to = min(r.limit(), b)
	}
	return r
}

// limit returns the end of the last interval, or 0.
func (r ranges) limit() int64 {
	if len(r) == 0 {
		return 0
	}
	return r[len(r)-1].to
}
