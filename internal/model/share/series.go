package share

import (
	"math/bits"
	"math/rand/v2"
	"slices"

	"eggsfs/eggs"
)

const (
	// maxSeriesParts takes the place of maxParts for a file of series, each of which needs several parts. It is the
	// shards' limit of extents.
	maxSeriesParts = 4096
	// maxSeriesRanges is the shards' limit of ranges in one GetExtents.
	maxSeriesRanges = 1024
	// minGapRatio is how many times as long as a change the unchanged bytes after it must be to get spans of their own.
	minGapRatio = 6
	// spanGrowth is the ratio of successive spans ahead of a series.
	spanGrowth = 4
	// minBudget is after how many bytes a version stops compacting. With more changes it is budgetRatio times their
	// size, so that compaction keeps up with them.
	minBudget   = 1 << 20
	budgetRatio = 4
	// minMerged is the least number of extents that are worth merging.
	minMerged = 3
)

// seriesRanges returns the ranges that a file of series may share. Among those of similar size it takes the first, so
// that each version takes the same ones.
func seriesRanges[R interface{ bounds() Range }](all []R) []R {
	return highest(all, maxSeriesRanges, func(r R) int64 { return int64(bits.Len64(uint64(r.bounds().Size))) })
}

// planSeries is plan for a file of series: many write positions, each of which advances a little with every version.
// They advance together, so any costly step has to be spread over versions.
func planSeries(extents []Extent, unchanged []Range, size int64) Plan {
	cuts := cutsOf(extents, unchanged)
	extents = dropSparseHolders(extents, 2*size, 0) // compact needs time, during which a holder is mostly unused
	extents = limitParts(compact(extents, unchanged, size), size, maxSeriesParts)
	cuts = append(cuts, seriesCuts(extents, unchanged)...)
	slices.Sort(cuts)
	return Plan{extents, cuts}
}

// seriesCuts gives each change a span of its own, and divides the bytes ahead of it into spans of growing size, as far
// as they are sent anyway. The sizes vary, so that the series reach their long spans at different times.
func seriesCuts(extents []Extent, unchanged []Range) (cuts []int64) {
	changeStart := int64(0)
	for _, r := range unchanged {
		change := max(r.Offset-changeStart, eggs.PageSize)
		changeStart = r.End()
		if r.Size < minGapRatio*change {
			continue
		}
		for len(extents) > 0 && extents[0].Offset < r.Offset {
			extents = extents[1:]
		}
		end := r.End()
		if len(extents) > 0 {
			end = min(end, extents[0].Offset)
		}
		cuts = append(cuts, r.Offset, r.End())
		jitter := rand.New(rand.NewPCG(uint64(r.Offset), 0))
		for at, least := r.Offset, change; spanGrowth*least < min(cutEvery, end-at); least *= spanGrowth {
			at += least + jitter.Int64N((spanGrowth-1)*least/eggs.PageSize)*eggs.PageSize
			cuts = append(cuts, at)
		}
	}
	return cuts
}

// compact removes extents within a budget of bytes, and leaves the rest to later versions. First it merges the short
// extents that each series leaves behind, as mergeTail does for a log. Then it empties sparse holders.
func compact(extents []Extent, unchanged []Range, size int64) (kept []Extent) {
	changed, used := size, map[eggs.InodeID]int64{}
	for _, r := range unchanged {
		changed -= r.Size
	}
	for _, x := range extents {
		used[x.Holder] += x.used()
	}
	budget := max(minBudget, budgetRatio*changed)
	spend := func(bytes int64) bool {
		if budget <= 0 || bytes > smallRest(size) {
			return false
		}
		budget -= bytes
		return true
	}
	for _, r := range unchanged {
		n := 0
		for n < len(extents) && extents[n].Offset < r.End() {
			n++
		}
		keep := n
		if first := firstToMerge(extents[:n]); n-first >= minMerged && spend(extents[n-1].End()-extents[first].Offset) {
			keep = first
		}
		kept = append(kept, extents[:keep]...)
		extents = extents[n:]
	}
	return slices.DeleteFunc(kept, func(x Extent) bool { return 2*used[x.Holder] < x.held() && spend(x.Size) })
}

// firstToMerge returns the index from which each extent is at most twice as long as all later ones together. It
// spares the growing spans with which the extents begin: they are ahead of the previous series.
func firstToMerge(extents []Extent) int {
	first := len(extents) - 1
	for ; first > 0; first-- {
		x := extents[first-1]
		later := extents[len(extents)-1].End() - x.End()
		isAhead := x.Offset-extents[0].Offset < x.Size && x.Size < later
		if x.Size > 2*later || x.Size+later > minCompact || isAhead {
			break
		}
	}
	return first
}
