package gc

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// sizeClassEnds are the largest sizes of all size classes but the last, in bytes. Each class is 32 times as wide as the
// one before, so that one kind of work, such as checkpoints, rarely fills more than one.
var sizeClassEnds = [...]uint64{1 << 20, 32 << 20, 1 << 30, 32 << 30}

// A version's class is the index of its size class, or superseded.
const (
	superseded = len(sizeClassEnds) + 1 // it is large, and its name has newer old versions of a share of the budget
	classCount = superseded + 1
)

// supersedingShare is the fraction of a budget that newer old versions must take to supersede one. A checkpoint under
// one name reaches it. The writebacks of a job that has overwritten a result by mistake do not.
const supersedingShare = 20

// classify returns the classes of successive edges of a name, except the last. later is what the name's old versions
// retain from that last edge on, and budget is the tree's.
func classify(edges []*wire.SnapshotEdge, later, budget uint64) []int {
	found := make([]int, len(edges)-1)
	next := 0 // the class of the next old version
	for i, e := range slices.Backward(edges[:len(found)]) {
		if !isOldVersion(e) {
			continue
		}
		class, _ := slices.BinarySearch(sizeClassEnds[:], max(e.Size, e.Retained)) // a link's edge may have no size
		hasSuccessors := later > 0 && later >= budget/supersedingShare
		sharesSpans := e.Retained < e.Size/2
		switch {
		case hasSuccessors && e.Retained > sizeClassEnds[0]:
			class = superseded
		case sharesSpans && class > 0: // if the next version went first, its bytes would only move here
			class = max(class, next)
		}
		found[i], next = class, class
		later += e.Retained
	}
	return found
}

// eraseOrder collects the erasable versions of a tree, and selects those that go. It keeps no names.
type eraseOrder struct {
	temp   *spill.Dir
	sorted [classCount]*spill.Sorter // end, bytes
	held   [classCount]uint64        // bytes
	total  uint64
}

func newEraseOrder(ctx context.Context) *eraseOrder {
	o := &eraseOrder{temp: spill.New(ctx, spill.Config{Optional: true})}
	for class := range o.sorted {
		o.sorted[class] = o.temp.Sorter()
	}
	return o
}

func (o *eraseOrder) close() {
	for _, s := range o.sorted {
		s.Close()
	}
}

func (o *eraseOrder) add(versions []erasable) error {
	for _, v := range versions {
		o.sorted[v.class].Add(spill.Record{uint64(v.ended), v.edge.Retained})
		o.held[v.class] += v.edge.Retained
		o.total += v.edge.Retained
	}
	return o.temp.Err()
}

// choose selects versions until the others retain at most keep bytes: first the superseded ones, oldest first, and then
// always the oldest of the size class that holds the most.
func (o *eraseOrder) choose(keep uint64) (selection, error) {
	var s selection
	var oldest [classCount]*spill.Reader
	for class := range oldest {
		oldest[class] = o.sorted[class].Sorted()
	}
	held := o.held
	for o.total-s.bytes > keep && o.temp.Err() == nil {
		class := superseded
		if !oldest[superseded].Valid {
			class = slices.Index(held[:], slices.Max(held[:]))
		}
		r := oldest[class]
		ended, bytes := eggs.Time(r.Record[0]), r.Record[1]
		s.add(class, ended, bytes)
		held[class] -= bytes
		r.Next()
		if !r.Valid { // that includes a last version which retains nothing
			s.cutoffs[class] = cutoff{ended: ended + 1}
		}
	}
	return s, o.temp.Err()
}

// selection describes the versions that a pass erases.
type selection struct {
	cutoffs [classCount]cutoff
	bytes   uint64
	newest  eggs.Time // the latest end of them all
}

// cutoff selects the versions of a class that have ended before a time, and some bytes of those that ended at it.
type cutoff struct {
	ended eggs.Time
	bytes uint64
}

// add selects the next version of a class.
func (s *selection) add(class int, ended eggs.Time, bytes uint64) {
	c := &s.cutoffs[class]
	if ended != c.ended {
		*c = cutoff{ended: ended}
	}
	c.bytes += bytes
	s.bytes += bytes
	s.newest = max(s.newest, ended)
}

// take reports whether a version is selected. It is called once for each.
func (s *selection) take(v erasable) bool {
	c := &s.cutoffs[v.class]
	if v.ended != c.ended || c.bytes == 0 {
		return v.ended < c.ended
	}
	c.bytes -= min(c.bytes, v.edge.Retained)
	return true
}
