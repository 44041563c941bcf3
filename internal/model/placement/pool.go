package placement

import (
	"iter"
	"math/bits"
	"sort"
	"sync"

	"eggsfs/eggs"
)

const (
	// maxShare bounds a disk's share of new blocks, as a multiple of its share of the capacity. It leaves a margin for
	// chance below the promised 2.
	maxShare = 1.8
	// flashFill is the fill up to which flash takes the small spans of the default policy. The rest is left to repair
	// and to policies that ask for flash.
	flashFill = 0.8
	// maxSkipped is how many disks of a pool may be too full for a block before a pool without them is made.
	maxSkipped = 16
	// sizeClasses is the number of pools of a set: one without a minimum of free space, and one for each power of two.
	sizeClasses = 33
	// weightScale is the sum of a pool's weights, apart from rounding.
	weightScale = 1 << 40
)

// set selects open disks by their storage class.
type set int

const (
	anyDisk set = iota
	hddOnly
	flashOnly
	flashTier // flash below flashFill
	bulkTier  // all but flash
	noDisk
	sets
)

// setOf returns the disks that a policy's storage class allows.
func setOf(class uint8) set {
	switch class {
	case eggs.ClassAny:
		return anyDisk
	case eggs.ClassHDD:
		return hddOnly
	case eggs.ClassFlash:
		return flashOnly
	}
	return noDisk
}

func (s set) has(d *disk) bool {
	switch class := uint8(d.Class); s {
	case hddOnly:
		return class == eggs.ClassHDD
	case flashOnly:
		return class == eggs.ClassFlash
	case flashTier:
		return class == eggs.ClassFlash && d.fill() < flashFill
	case bulkTier:
		return class != eggs.ClassFlash
	}
	return s == anyDisk
}

// pool is a weighted subset of a table's disks. Each member owns an interval of the numbers below the sum of the
// weights, so the members of a node or of a failure domain own an interval too.
type pool struct {
	table   *Table
	members int
	sums    []uint64 // by position, and one more: the weights before it
	guide   []int    // guide[k] is the position that owns k × step
	step    uint64
}

type lazyPool struct {
	once sync.Once
	pool *pool
}

// newPool makes a pool of the positions whose weight is positive.
func newPool(t *Table, weights []float64) *pool {
	p := &pool{table: t, sums: make([]uint64, len(weights)+1)}
	total := 0.0
	for _, w := range weights {
		total += w
	}
	for i, w := range weights {
		p.sums[i+1] = p.sums[i]
		if w > 0 {
			p.members++
			p.sums[i+1] += max(1, uint64(w/total*weightScale))
		}
	}
	p.step = p.total()/uint64(max(p.members, 1)) + 1
	p.guide = make([]int, 0, p.members+1)
	for i := range weights {
		for uint64(len(p.guide))*p.step < p.sums[i+1] {
			p.guide = append(p.guide, i)
		}
	}
	p.guide = append(p.guide, len(weights)-1)
	return p
}

func (p *pool) total() uint64 { return p.sums[len(p.sums)-1] }

func (p *pool) weight(e extent) uint64 { return p.sums[e.hi] - p.sums[e.lo] }

// share returns the fraction of the pool's weight that a position has.
func (p *pool) share(i int) float64 { return float64(p.sums[i+1]-p.sums[i]) / float64(p.total()) }

// owner returns the member that owns a number below the total weight, and how many probes that took: about one.
func (p *pool) owner(x uint64) (i, probes int) {
	lo, hi := p.guide[x/p.step], p.guide[x/p.step+1]
	return lo + sort.Search(hi-lo, func(k int) bool { probes++; return p.sums[lo+k+1] > x }), probes
}

// each yields the members within an extent.
func (p *pool) each(e extent) iter.Seq[int] {
	return func(yield func(int) bool) {
		for x := p.sums[e.lo]; x < p.sums[e.hi]; {
			i, _ := p.owner(x)
			if !yield(i) {
				return
			}
			x = p.sums[i+1]
		}
	}
}

// below returns how many open disks have less than so many bytes free, up to the largest block.
func (t *Table) below(bytes uint64) int {
	return sort.Search(len(t.tight), func(k int) bool { return t.disks[t.tight[k]].Free >= bytes })
}

// sizeClass returns which pool of a set is for blocks of a size.
func (t *Table) sizeClass(blockSize uint32) int {
	if t.below(uint64(blockSize)) <= maxSkipped {
		return 0
	}
	return bits.Len32(blockSize)
}

// pool returns the disks of a set for blocks of a size, and the positions that are still too full for one.
func (t *Table) pool(s set, blockSize uint32) (p *pool, full []int) {
	class := t.sizeClass(blockSize)
	minFree := uint64(1) << class >> 1
	lazy := &t.pools[s][class]
	lazy.once.Do(func() { lazy.pool = newPool(t, t.weights(s, minFree)) })
	return lazy.pool, t.tight[t.below(minFree):t.below(uint64(blockSize))]
}

// weights gives the open disks of a set a weight in proportion to their free space, but at most maxShare times their
// share of the capacity.
func (t *Table) weights(s set, minFree uint64) []float64 {
	var members []int
	capacity := 0.0
	for i := range t.disks {
		if d := &t.disks[i]; d.isOpen() && d.Free >= minFree && s.has(d) {
			members = append(members, i)
			capacity += d.size()
		}
	}
	// Find the factor for which the weights add up to the capacity. Each round caps more disks, or is the last.
	factor := 0.0
	for {
		rest, free := capacity, 0.0
		for _, i := range members {
			if d := &t.disks[i]; factor*float64(d.Free) >= maxShare*d.size() {
				rest -= maxShare * d.size()
			} else {
				free += float64(d.Free)
			}
		}
		if free == 0 || rest/free <= factor*1.001 {
			break
		}
		factor = rest / free
	}
	weights := make([]float64, len(t.disks))
	for _, i := range members {
		d := &t.disks[i]
		weights[i] = max(min(factor*float64(d.Free), maxShare*d.size()), 1e-9)
	}
	return weights
}
