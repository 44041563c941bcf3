package share

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
)

// Sizes in bytes.
const (
	// MinVersion is the size up to which a version is sent whole. That takes about as long as the requests for sharing.
	MinVersion = 1 << 20
	// minForeign is the same for a file whose name has moved to another shard. A version that is sent whole is in the
	// shard of its directory again, and its successors need no coordinator.
	minForeign = 32 << 20
	// cutEvery is the size of the spans into which the rest of a changed span is divided. It is what the next change
	// nearby costs.
	cutEvery = 1 << 20
	// minCut is the least rest of a changed span that does not go into one span with the change.
	minCut = 64 << 10
	// minMerge and mergeShare bound the extents that are sent again with appended bytes: to the larger of minMerge and
	// one part in mergeShare of the file.
	minMerge   = 32 << 20
	mergeShare = 64
)

// maxParts bounds the extents of a version and the runs of new bytes between them, which are the extents of the next
// one. Each costs two writes of the shard for every version.
const maxParts = 512

// Worthwhile reports whether a version in a directory should share spans of its predecessor, of which it keeps up to
// size bytes.
func Worthwhile(dir, predecessor eggs.InodeID, size int64) bool {
	return size > minForeign || size > MinVersion && dir.Shard() == predecessor.Shard()
}

// Plan says how to write a version.
type Plan struct {
	Extents []Extent // to share, in order. They have the same offsets in both versions
	Cuts    []int64  // at which a span should end, in order
}

// PlanVersion plans a version of size bytes for w. The unchanged ranges, which are in order, are as in src.
func PlanVersion(w Writer, src *Source, unchanged []Range, size int64) (Plan, error) {
	if len(unchanged) > maxParts { // the shorter ones could not stay
		unchanged = slices.Clone(unchanged)
		slices.SortFunc(unchanged, func(a, b Range) int { return cmp.Compare(b.Size, a.Size) })
		unchanged = unchanged[:maxParts]
		slices.SortFunc(unchanged, func(a, b Range) int { return cmp.Compare(a.Offset, b.Offset) })
	}
	extents, err := w.Extents(src, unchanged)
	if err != nil || len(extents) == 0 && src.ID.Shard() != w.ID().Shard() {
		return Plan{}, err
	}
	return plan(extents, unchanged, size), nil
}

func plan(extents []Extent, unchanged []Range, size int64) Plan {
	cuts := cutsOf(extents, unchanged)
	return Plan{limitParts(mergeTail(dropSparseHolders(extents), unchanged, size), size), cuts}
}

// cutsOf divides the unchanged bytes that are in no extent, which are the rests of changed spans.
func cutsOf(extents []Extent, unchanged []Range) (cuts []int64) {
	divide := func(from, to int64) {
		if to-from < minCut {
			return
		}
		cuts = append(cuts, from)
		for at := (from + minCut + cutEvery - 1) / cutEvery * cutEvery; at+minCut <= to; at += cutEvery {
			cuts = append(cuts, at)
		}
		cuts = append(cuts, to)
	}
	for _, r := range unchanged {
		from := r.Offset
		for ; len(extents) > 0 && extents[0].Offset < r.End(); extents = extents[1:] {
			divide(from, extents[0].Offset)
			from = extents[0].End()
		}
		divide(from, r.End())
	}
	return cuts
}

// dropSparseHolders removes the extents of holders of which less than half is used. A holder is kept whole, so a
// version retains at most twice its size.
func dropSparseHolders(extents []Extent) []Extent {
	used := map[eggs.InodeID]int64{}
	for _, x := range extents {
		used[x.Holder] += x.Size
	}
	return slices.DeleteFunc(extents, func(x Extent) bool { return 2*used[x.Holder] < x.HolderBytes })
}

// mergeTail removes the extents before appended bytes that are not much longer than those. So a log has few extents,
// and each of its bytes is sent a logarithmic number of times.
func mergeTail(extents []Extent, unchanged []Range, size int64) []Extent {
	if len(unchanged) == 0 || unchanged[len(unchanged)-1].End() == size {
		return extents
	}
	for n := len(extents) - 1; n >= 0; n-- {
		x := extents[n]
		if x.Size > 2*(size-x.End()) || x.Size >= max(minMerge, size/mergeShare) {
			break
		}
		extents = extents[:n]
	}
	return extents
}

// limitParts removes extents until the version has maxParts parts at most. It joins the neighbors that cost least.
func limitParts(extents []Extent, size int64) []Extent {
	var parts []Extent // new bytes have size 0, since they are sent anyway
	end := int64(0)
	for _, x := range extents {
		if x.Offset > end {
			parts = append(parts, Extent{})
		}
		parts, end = append(parts, x), x.End()
	}
	if end < size {
		parts = append(parts, Extent{})
	}
	for len(parts) > maxParts {
		best := 0
		for i := range len(parts) - 1 {
			if parts[i].Size+parts[i+1].Size < parts[best].Size+parts[best+1].Size {
				best = i
			}
		}
		parts[best], parts[best+1] = Extent{}, Extent{}
		parts = slices.CompactFunc(parts, func(a, b Extent) bool { return a.Size == 0 && b.Size == 0 })
	}
	return slices.DeleteFunc(parts, func(x Extent) bool { return x.Size == 0 })
}
