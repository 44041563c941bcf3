package wire

import (
	"cmp"
	"slices"
)

// NewerVersions returns, for each edge of a page, how many versions of its name follow it: the number that
// eggs.SnapshotPolicy.Counts takes. A version that was restored has several edges, and counts once.
func NewerVersions(edges []*SnapshotEdge) []int {
	newer := make([]int, len(edges))
	files, origins, n := make(map[uint64]bool), make(map[int64]bool), 0
	for i, e := range slices.Backward(edges) {
		if i+1 < len(edges) && edges[i+1].Name != e.Name {
			files, origins, n = make(map[uint64]bool), make(map[int64]bool), 0
		}
		newer[i] = n
		if origin := cmp.Or(e.Origin, e.Time); e.Target != 0 {
			if !files[e.Target] && !origins[origin] {
				n++
			}
			files[e.Target], origins[origin] = true, true
		}
	}
	return newer
}
