package spool

import (
	"slices"
	"sort"
)

// blockRange is the blocks [from, to) of a file.
type blockRange struct{ from, to int64 }

// blockRanges is a set of blocks, stored as sorted, non-adjacent ranges.
type blockRanges []blockRange

// with adds a range. It may modify r.
func (r blockRanges) with(x blockRange) blockRanges {
	i := sort.Search(len(r), func(i int) bool { return r[i].to >= x.from })
	j := sort.Search(len(r), func(j int) bool { return r[j].from > x.to })
	if i < j {
		x = blockRange{min(x.from, r[i].from), max(x.to, r[j-1].to)}
	}
	return slices.Replace(r, i, j, x)
}

// end returns the first block from b on that is not in the set.
func (r blockRanges) end(b int64) int64 {
	if i := sort.Search(len(r), func(i int) bool { return r[i].to > b }); i < len(r) && r[i].from <= b {
		return r[i].to
	}
	return b
}

func (r blockRanges) has(b int64) bool { return r.end(b) > b }
