package retention

import (
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// interimTo is the interval per which one interim version is kept. A job makes a hundred an hour, and each can retain
// blocks that the next one has sent again.
const interimTo = time.Hour

// Content is what thinning has to know of a version's file. It is zero for a file that has been collected.
type Content struct {
	Size     int64
	Complete eggs.InodeID // as in fileattr.PartialVersion
}

// ThinnedOut reports for each of successive edges whether it goes eggs.ThinAfter after it has ended, whatever its
// policy, unless SpareContent spares it. afterThin: the edge before the first one is thin. The last edge of a name
// stays, since it is current or its end is unknown.
func ThinnedOut(edges []*wire.SnapshotEdge, afterThin bool) []bool {
	out := make([]bool, len(edges))
	for i, e := range edges {
		hasEnd := i+1 < len(edges) && edges[i+1].Name == e.Name
		out[i] = hasEnd && isThinnedOut(e, eggs.Time(edges[i+1].Time), afterThin)
		afterThin = hasEnd && e.Thin
	}
	return out
}

// SpareContent changes the result of ThinnedOut, so that an accident cannot replace the last content for good. Of the
// thinned versions that directly precede one that stays, it spares
//
//   - the last complete one, if the version that stays is partial;
//   - the last one that is not empty, if the version that stays is empty, or that complete one is.
//
// So each version that stays keeps at most one more that is not empty. The result is the same after the other versions
// have been removed.
func SpareContent(edges []*wire.SnapshotEdge, out []bool, content func(eggs.InodeID) Content) {
	of := func(i int) Content {
		if e := edges[i]; e.Hidden { // it has no file
			return Content{Size: int64(e.Size)}
		}
		return content(eggs.InodeID(edges[i].Target))
	}
	for kept := len(edges) - 1; kept > 0; {
		first := kept // of the thinned versions before it
		for first > 0 && out[first-1] {
			first--
		}
		if first < kept && edges[kept].Target != 0 {
			i, complete := kept, uint64(of(kept).Complete)
			isComplete := func(e *wire.SnapshotEdge) bool { return e.Target == complete }
			if n := slices.IndexFunc(edges[first:kept], isComplete); n >= 0 {
				i = first + n
				out[i] = false
			}
			for i >= first && of(i).Size == 0 {
				i--
			}
			if i >= first {
				out[i] = false
			}
		}
		kept = first - 1
	}
}

// isThinnedOut is ThinnedOut for one version. Those stay that had the name at a full minute, or at a full hour if they
// are interim. So does the first one of a file, before which there is no thin edge.
func isThinnedOut(e *wire.SnapshotEdge, ended eggs.Time, afterThin bool) bool {
	within := func(d time.Duration) bool { return e.Time/int64(d) == int64(ended)/int64(d) }
	if e.Interim {
		return within(interimTo)
	}
	return e.Thin && afterThin && within(eggs.ThinTo)
}
