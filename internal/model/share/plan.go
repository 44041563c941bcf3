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
	// MinAppended is the same for a version that only appends, which a log does thousands of times.
	MinAppended = 16 << 10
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
	// minCompact takes the place of minMerge for the rest of a sparse holder that is sent again at once.
	minCompact = 4 << 20
)

// maxParts bounds the extents of a version and the runs of new bytes between them, which are the extents of the next
// one. Each costs two writes of the shard for every version.
const maxParts = 512

// Scattered is the number of separate changes above which a version may cost far more than their size.
const Scattered = 64

// Worthwhile reports whether a version in a directory should share spans of its predecessor, of which it keeps up to
// size bytes.
func Worthwhile(dir, predecessor eggs.InodeID, size int64) bool {
	return size > minForeign || size > MinAppended && dir.Shard() == predecessor.Shard()
}

// Plan says how to write a version.
type Plan struct {
	Extents []Extent // to share, in order. They have their offsets in the new version
	Cuts    []int64  // at which a span should end, in order
}

// PlanVersion plans a version of size bytes for w. The unchanged ranges, which are in order, are as in src.
func PlanVersion(w Writer, src *Source, unchanged []Range, size int64) (Plan, error) {
	unchanged = Longest(unchanged, maxParts) // the shorter ones could not stay
	extents, err := w.Extents(src, unchanged)
	if err != nil || len(extents) == 0 && src.ID.Shard() != w.ID().Shard() {
		return Plan{}, err
	}
	for i, x := range extents {
		extents[i].holeBytes = src.holeBytesIn(x.Range)
	}
	return plan(extents, unchanged, size), nil
}

// Longest returns the n longest of some ranges, which are and stay in order.
func Longest[R interface{ bounds() Range }](all []R, n int) []R {
	return highest(all, n, func(r R) int64 { return r.bounds().Size })
}

// highest is Longest for any rank. Of equal ranges it prefers the first.
func highest[R interface{ bounds() Range }](all []R, n int, rank func(R) int64) []R {
	if len(all) <= n {
		return all
	}
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b R) int { return cmp.Compare(rank(b), rank(a)) })
	slices.SortFunc(all[:n], func(a, b R) int { return cmp.Compare(a.bounds().Offset, b.bounds().Offset) })
	return all[:n]
}

func (r Range) bounds() Range { return r }

func plan(extents []Extent, unchanged []Range, size int64) Plan {
	cuts := cutsOf(extents, unchanged)
	extents = dropSparseHolders(extents, size, smallRest(size))
	return Plan{limitParts(mergeTail(extents, unchanged, size), size, maxParts), cuts}
}

// smallRest returns up to how many bytes of a sparse holder a version of some size sends again at once.
func smallRest(size int64) int64 { return max(minCompact, size/mergeShare) }

// cutsOf divides the unchanged bytes that are in no extent, which are the rests of changed spans. Among many
// changes it leaves short rests alone: the file would consist of short spans, which are stored as full copies.
func cutsOf(extents []Extent, unchanged []Range) (cuts []int64) {
	shortest := int64(minCut)
	if len(unchanged) > Scattered {
		shortest = cutEvery
	}
	divide := func(from, to int64) {
		if to-from < shortest {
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

// dropSparseHolders removes the extents of holders of which less than half is used. A holder is kept whole, so this
// bounds the unused bytes that a version retains. A rest of more than small bytes stays for as long as they are within
// maxUnused: when a file is overwritten part by part, the next versions replace it anyway.
func dropSparseHolders(extents []Extent, maxUnused, small int64) []Extent {
	type usage struct {
		held, used int64
		data       int64 // used, without holes
		dropped    bool
	}
	var holders []*usage
	var unused int64
	byID := map[eggs.InodeID]*usage{}
	for _, x := range extents {
		h := byID[x.Holder]
		if h == nil {
			h = &usage{held: x.held()}
			byID[x.Holder] = h
			holders = append(holders, h)
			unused += h.held
		}
		h.used += x.used()
		h.data += x.Size - x.holeBytes
	}
	for _, h := range holders {
		unused -= min(h.used, h.held)
	}
	slices.SortStableFunc(holders, func(a, b *usage) int { return cmp.Compare(a.data, b.data) })
	for _, h := range holders {
		sparse := 2*h.used < h.held
		due := unused > maxUnused || h.data <= small
		if sparse && due {
			h.dropped = true
			unused -= h.held - h.used
		}
	}
	return slices.DeleteFunc(extents, func(x Extent) bool { return byID[x.Holder].dropped })
}

// mergeTail removes the extents before appended bytes that are not much longer than those. So a log has few extents,
// and each of its bytes is sent a logarithmic number of times.
func mergeTail(extents []Extent, unchanged []Range, size int64) []Extent {
	if len(unchanged) == 0 || unchanged[len(unchanged)-1].End() == size {
		return extents
	}
	for n, x := range slices.Backward(extents) {
		if x.Size > 2*(size-x.End()) || x.Size >= max(minMerge, size/mergeShare) {
			break
		}
		extents = extents[:n]
	}
	return extents
}

// limitParts removes extents until the version has limit parts at most. It joins the neighbors that cost least.
func limitParts(extents []Extent, size int64, limit int) []Extent {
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
	for len(parts) > limit {
		best := 0
		for i := range len(parts) - 1 {
			if parts[i].Size+parts[i+1].Size < parts[best].Size+parts[best+1].Size {
				best = i
			}
		}
		from, to := best, best+2
		if from > 0 && parts[from-1].Size == 0 {
			from--
		}
		if to < len(parts) && parts[to].Size == 0 {
			to++
		}
		parts = slices.Replace(parts, from, to, Extent{})
	}
	return slices.DeleteFunc(parts, func(x Extent) bool { return x.Size == 0 })
}
