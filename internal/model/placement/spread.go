package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"eggsfs/eggs"
)

// Span says where the blocks of a span are. A disk that the table does not have is a failure domain of its own.
type Span struct {
	Disks     []eggs.DiskID
	BlockSize uint32 // bytes
	Class     uint8  // the storage class that the span requires
}

// rank is a number of a span's blocks in one failure domain, and on one node.
type rank struct{ domain, node int }

// compare orders ranks by domain first.
func (r rank) compare(o rank) int {
	return cmp.Or(cmp.Compare(r.domain, o.domain), cmp.Compare(r.node, o.node))
}

// within reports whether neither count exceeds that of limit.
func (r rank) within(limit rank) bool { return r.domain <= limit.domain && r.node <= limit.node }

func (r rank) max(o rank) rank { return rank{max(r.domain, o.domain), max(r.node, o.node)} }

// rankOf returns the rank that one more block at position i would have beside the blocks at other positions.
func (t *Table) rankOf(i int, others []int) rank {
	d, r := &t.disks[i], rank{1, 1}
	for _, o := range others {
		if d.domain.has(o) {
			r.domain++
			if d.node.has(o) {
				r.node++
			}
		}
	}
	return r
}

// most returns the highest numbers of blocks in one failure domain, and on one node.
func (t *Table) most(blocks []int) (r rank) {
	for k, i := range blocks {
		r = r.max(t.rankOf(i, blocks[:k]))
	}
	return r
}

// segment is a run of disks on which the next block of a span would have the same rank.
type segment struct {
	extent
	rank rank
}

// spread tracks which disks of a pool can take the next block of a span. Each block splits at most five segments off,
// so the work depends on the width of the span and not on the size of the pool.
type spread struct {
	pool        *pool
	free, spare []segment // in order; each has a member of the pool
	steps       int       // segments and disks that were looked at
}

// spread starts with blocks at some positions. It has the disks of a set that have room for a block, except those at
// the positions without.
func (t *Table) spread(of set, blockSize uint32, blocks, without []int) *spread {
	p, full := t.pool(of, blockSize)
	without = slices.Concat(without, full)
	n := len(without) + 32
	buf := make([]segment, 2*n)
	s := &spread{pool: p, free: buf[:0:n], spare: buf[n:n], steps: len(without)}
	slices.Sort(without)
	lo := 0
	for _, i := range without {
		s.keep(lo, i, rank{1, 1})
		lo = i + 1
	}
	s.keep(lo, len(p.table.disks), rank{1, 1})
	for _, i := range blocks {
		s.add(i)
	}
	return s
}

func (s *spread) keep(lo, hi int, r rank) {
	if e := (extent{lo, hi}); lo < hi && s.pool.weight(e) > 0 {
		s.free = append(s.free, segment{e, r})
	}
}

// add records a block at a position, which need not be in the pool.
func (s *spread) add(i int) {
	d, old := &s.pool.table.disks[i], s.free
	s.free, s.spare = s.spare[:0], old
	s.steps += len(old)
	for _, g := range old {
		if g.hi <= d.domain.lo || g.lo >= d.domain.hi {
			s.free = append(s.free, g)
			continue
		}
		inDomain, onNode := rank{g.rank.domain + 1, g.rank.node}, rank{g.rank.domain + 1, g.rank.node + 1}
		part := func(lo, hi int, r rank) { s.keep(max(lo, g.lo), min(hi, g.hi), r) }
		part(g.lo, d.domain.lo, g.rank)
		part(d.domain.lo, d.node.lo, inDomain)
		part(d.node.lo, i, onNode)
		part(i+1, d.node.hi, onNode)
		part(d.node.hi, d.domain.hi, inDomain)
		part(d.domain.hi, g.hi, g.rank)
	}
}

// best returns a segment of the lowest rank, or false if no disk is left.
func (s *spread) best() (segment, bool) {
	if len(s.free) == 0 {
		return segment{}, false
	}
	return slices.MinFunc(s.free, func(a, b segment) int { return a.rank.compare(b.rank) }), true
}

// rankAt returns the rank of the next block at a position, or false if it can't go there.
func (s *spread) rankAt(i int) (rank, bool) {
	k, _ := slices.BinarySearchFunc(s.free, i+1, func(g segment, end int) int { return cmp.Compare(g.hi, end) })
	if k == len(s.free) || !s.free[k].has(i) || s.pool.weight(extent{i, i + 1}) == 0 {
		return rank{}, false
	}
	return s.free[k].rank, true
}

// draw picks a disk by weight among those of a rank, of which there must be one.
func (s *spread) draw(r rank, rnd *rand.Rand) int {
	var total uint64
	for _, g := range s.free {
		if g.rank == r {
			total += s.pool.weight(g.extent)
		}
	}
	s.steps += len(s.free)
	x := rnd.Uint64N(total)
	for _, g := range s.free {
		if g.rank != r {
			continue
		}
		w := s.pool.weight(g.extent)
		if x < w {
			x += s.pool.sums[g.lo]
			break
		}
		x -= w
	}
	i, probes := s.pool.owner(x)
	s.steps += probes
	return i
}

// next adds a block on any disk of the lowest rank, and returns that rank. Which of those disks it takes does not
// change the ranks that follow.
func (s *spread) next() (rank, bool) {
	g, ok := s.best()
	if ok {
		i, _ := s.pool.owner(s.pool.sums[g.lo])
		s.add(i)
	}
	return g.rank, ok
}

// fill adds n blocks as evenly as possible, and returns the highest counts that they have. It returns false if there
// are too few disks.
func (s *spread) fill(n int) (worst rank, ok bool) {
	for range n {
		r, ok := s.next()
		if !ok {
			return worst, false
		}
		worst = worst.max(r)
	}
	return worst, true
}

// Places returns how many blocks of a new span, up to need, the open disks can take with at most perDomain in one
// failure domain.
func (t *Table) Places(need, perDomain int, blockSize uint32, class uint8) int {
	s := t.spread(setOf(class), blockSize, nil, nil)
	for n := range need {
		if r, ok := s.next(); !ok || r.domain > perDomain {
			return n
		}
	}
	return need
}

// MostInDomain returns the highest number of a span's blocks in one failure domain.
func (t *Table) MostInDomain(s Span) int { return max(t.most(t.positions(s.Disks)).domain, 1) }

// Crowded reports whether the fullest failure domain of a span, or else its fullest node, holds more blocks than it
// must, given the disks that can take blocks now. A span that a Chooser has placed is not crowded.
func (t *Table) Crowded(s Span) bool {
	_, ok := t.lowerLimit(s, t.positions(s.Disks))
	return ok
}

// lowerLimit returns a limit that some blocks of a span exceed, and within which all would find a place.
func (t *Table) lowerLimit(s Span, blocks []int) (rank, bool) {
	most := t.most(blocks)
	for _, limit := range []rank{{most.domain - 1, most.domain - 1}, {most.domain, most.node - 1}} {
		if limit.node < 1 {
			continue
		}
		stay := make([]int, 0, len(blocks))
		for _, i := range blocks {
			if t.rankOf(i, stay).within(limit) {
				stay = append(stay, i)
			}
		}
		worst, ok := t.spread(setOf(s.Class), s.BlockSize, stay, nil).fill(len(blocks) - len(stay))
		if ok && worst.within(limit) {
			return limit, true
		}
	}
	return rank{}, false
}

// Uncrowd picks the next block to move out of a crowded span, by its index in s.Disks, and lists up to maxAvoid disks
// on which it would gain nothing. Callers with the same map pick the same block. It returns false if the span is not
// crowded, or if the blocks that crowd it are unreachable: an outage moves nothing.
//
// Each move makes the numbers of blocks more even in the domains, or else on the nodes, so the moves end.
func (t *Table) Uncrowd(s Span, maxAvoid int) (at int, avoid []eggs.DiskID, ok bool) {
	blocks := t.positions(s.Disks)
	limit, ok := t.lowerLimit(s, blocks)
	if !ok {
		return 0, nil, false
	}
	var from int
	var worst rank
	for k, i := range blocks {
		r := t.rankOf(i, slices.Concat(blocks[:k], blocks[k+1:]))
		if t.disks[i].alive && !r.within(limit) && r.compare(worst) > 0 {
			from, worst = k, r
		}
	}
	if worst == (rank{}) {
		return 0, nil, false
	}
	others := slices.Concat(blocks[:from], blocks[from+1:])
	rest := t.spread(setOf(s.Class), s.BlockSize, others, []int{blocks[from]})
	best, ok := rest.best()
	if !ok || best.rank.compare(worst) >= 0 {
		return 0, nil, false
	}
	for _, g := range rest.free {
		if g.rank == best.rank || g.rank.within(limit) && g.rank.compare(worst) < 0 {
			continue
		}
		for i := range rest.pool.each(g.extent) {
			if len(avoid) >= maxAvoid {
				break
			}
			avoid = append(avoid, t.disks[i].id())
		}
	}
	return slices.Index(s.Disks, t.disks[blocks[from]].id()), avoid, true
}

// BestSpread returns how many blocks of a new span the fullest failure domain and the fullest node would get. It
// returns false if there are too few disks.
func (t *Table) BestSpread(blocks int, blockSize uint32, class uint8) (perDomain, perNode int, ok bool) {
	worst, ok := t.spread(setOf(class), blockSize, nil, nil).fill(blocks)
	return worst.domain, worst.node, ok
}
