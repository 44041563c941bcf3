package wire

import (
	"cmp"
	"math"
	"slices"

	"eggsfs/eggs"
)

// uncountedRepeats is how many repeated edges of a name count as no version. Edges stay behind a version that is
// retained, so without a limit a file that is renamed away and back all day would collect them without end.
const uncountedRepeats = 1000

// NewerVersions returns, for each edge of a page, how many versions of its name follow it: the number that
// eggs.SnapshotPolicy.Counts takes. A file that was restored has several edges, and counts once. Its earlier edges hold
// no content, and get a number that no policy retains. So does an erased version, which never counts, and an
// intermediate one, since the last version of its open(2) stands for it. A directory counts each time.
func NewerVersions(edges []*SnapshotEdge) []int {
	newer := make([]int, len(edges))
	files, origins := make(map[uint64]bool), make(map[int64]bool)
	n, repeats := 0, 0
	for i, e := range slices.Backward(edges) {
		if i+1 < len(edges) && edges[i+1].Name != e.Name {
			files, origins, n, repeats = make(map[uint64]bool), make(map[int64]bool), 0, 0
		}
		newer[i] = n + max(0, repeats-uncountedRepeats)
		origin := cmp.Or(e.Origin, e.Time)
		switch {
		case e.Hidden && e.Target != 0:
			newer[i], files[e.Target] = math.MaxInt, true
			continue
		case e.Intermediate:
			newer[i] = math.MaxInt
			continue
		case e.Target == 0, e.Interim: // a job's writeback must not push out the version from before it
			continue
		case eggs.InodeID(e.Target).IsDir(), !files[e.Target] && !origins[origin]:
			n++
		case files[e.Target] && !e.Owned:
			newer[i] = math.MaxInt
			fallthrough
		default:
			repeats++
		}
		files[e.Target], origins[origin] = true, true
	}
	return newer
}
