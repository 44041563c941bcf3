package placement

import (
	"cmp"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"sync"

	"eggsfs/eggs"
)

const (
	// A disk is uneven from when its fill is startFill off its target until it is within stopFill of it. Both are
	// fractions of its capacity.
	startFill = 0.025
	stopFill  = 0.01
	// narrowWidth is the widest layout that all spans of a cluster can be assumed to have. A cluster with a wider
	// one usually has spans from when it was smaller, which are free to move.
	narrowWidth = 6
)

// RebalanceInput is what a Rebalancing depends on besides the map.
type RebalanceInput struct {
	Previous *Rebalancing // that of the previous map, or nil
	Width    int          // blocks of the spans that hold most bytes; 0: as in the default policy
	// Fixed are disks that have no block to give, because other data fills them. They are left out, so that they do
	// not distort the targets of the others.
	Fixed []eggs.DiskID
}

// Source is a disk that should give blocks away.
type Source struct {
	Disk   eggs.DiskID
	Excess int64 // bytes above its target
}

// Rebalancing says which moves of blocks make the fill of the disks more even, according to one map. It is immutable:
// the caller counts the bytes that it moves, and makes a new one when the map shows them.
//
// Each disk has a target: the mean fill of its storage class, as far as the spread of spans allows. Three nodes hold a
// third of each 4+2 span whatever their sizes, so the disks of each are only compared with each other. Blocks move from
// above the target to below it, and only if one of the two disks is uneven.
type Rebalancing struct {
	table   *Table
	off     []float64 // by position: fill minus target
	uneven  map[eggs.DiskID]bool
	sources []Source
	to      map[int]*pool // by the position of a source: its destinations, weighted by the bytes that they lack
}

// Rebalance compares the fill of all disks. It takes time in proportion to their number.
func (t *Table) Rebalance(in RebalanceInput) *Rebalancing {
	r := &Rebalancing{
		table: t, off: make([]float64, len(t.disks)), uneven: map[eggs.DiskID]bool{}, to: map[int]*pool{},
	}
	width, fixed := cmp.Or(in.Width, defaultWidth(t.routes), narrowWidth), make([]bool, len(t.disks))
	for _, i := range t.positions(in.Fixed) {
		fixed[i] = true
	}
	for _, class := range []uint8{eggs.ClassAny, eggs.ClassHDD, eggs.ClassFlash} {
		root := t.tree(class, fixed)
		if root.capacity == 0 {
			continue
		}
		blocks := min(width, root.disks)
		x := targets{
			off: r.off, perBlock: root.used / float64(blocks), perNode: root.perNode(blocks), zones: [][]int{nil},
		}
		x.distribute(root, root.used, blocks, blocks, 0, width <= narrowWidth)
		for _, zone := range x.zones {
			r.plan(zone, in.Previous)
		}
	}
	slices.SortFunc(r.sources, func(a, b Source) int {
		return cmp.Or(cmp.Compare(r.off[t.index[b.Disk]], r.off[t.index[a.Disk]]), cmp.Compare(a.Disk, b.Disk))
	})
	return r
}

// plan finds the sources and destinations among disks that can exchange blocks.
func (r *Rebalancing) plan(zone []int, previous *Rebalancing) {
	disks := r.table.disks
	var full, empty bool
	for _, i := range zone {
		id, off := disks[i].id(), math.Abs(r.off[i])
		if off > startFill || off > stopFill && previous != nil && previous.uneven[id] {
			r.uneven[id] = true
			full, empty = full || r.off[i] > 0, empty || r.off[i] < 0
		}
	}
	if !full && !empty {
		return
	}
	destinations := func(onlyUneven bool) *pool {
		lack := make([]float64, len(disks))
		for _, i := range zone {
			if d := &disks[i]; r.off[i] < 0 && d.Writable && (!onlyUneven || r.uneven[d.id()]) {
				lack[i] = -r.off[i] * d.size()
			}
		}
		return newPool(r.table, lack)
	}
	below, farBelow := destinations(false), destinations(true)
	for _, i := range zone {
		d, to := &disks[i], farBelow
		if r.uneven[d.id()] {
			to = below
		}
		if excess := int64(r.off[i] * d.size()); excess >= eggs.PageSize && to.members > 0 {
			r.sources, r.to[i] = append(r.sources, Source{d.id(), excess}), to
		}
	}
}

// Sources returns the disks that should give blocks away, the fullest first. There are none when the fill is even. A
// source may have no block with a destination, so the caller should pause after a pass that moves nothing.
func (r *Rebalancing) Sources() []Source { return r.sources }

// Destination draws the disk to which the block of a span on s.Disks[at] should move. It returns false if that disk is
// no source, or if it finds no move that makes the fill more even and leaves the span spread as well as it is.
func (r *Rebalancing) Destination(s Span, at int, rnd *rand.Rand) (eggs.DiskID, bool) {
	t := r.table
	from, ok := t.index[s.Disks[at]]
	if !ok || r.to[from] == nil || !setOf(s.Class).has(&t.disks[from]) {
		return 0, false
	}
	others := t.positions(slices.Concat(s.Disks[:at], s.Disks[at+1:]))
	limit, size := t.rankOf(from, others), float64(s.BlockSize)
	// The leader refuses a disk on which the span is more crowded than it must be.
	have := sync.OnceValue(func() rank { return t.most(others).max(rank{1, 1}) })
	best := sync.OnceValue(func() rank {
		best, _ := t.spread(setOf(s.Class), s.BlockSize, others, nil).fill(1)
		return best.max(have())
	})
	for to := range r.to[from].candidates(rnd) {
		d, rank := &t.disks[to], t.rankOf(to, others)
		// The two disks must not change places, or the block would move back.
		evens := r.off[from]-size/t.disks[from].size() >= r.off[to]+size/d.size()
		if evens && d.Free >= uint64(s.BlockSize) && rank.within(limit) && !slices.Contains(others, to) &&
			(rank.within(have()) || rank.within(best())) {
			return d.id(), true
		}
	}
	return 0, false
}

// candidates yields some members that are drawn by weight, and then all of a small pool.
func (p *pool) candidates(rnd *rand.Rand) iter.Seq[int] {
	return func(yield func(int) bool) {
		for range min(2*maxDraws, p.members) {
			if i, _ := p.owner(rnd.Uint64N(p.total())); !yield(i) {
				return
			}
		}
		if p.members <= maxScan {
			p.each(extent{0, len(p.table.disks)})(yield)
		}
	}
}

// branch is the disks of a storage class in the cluster, in a failure domain or on a node, or a single one.
type branch struct {
	used, capacity float64 // bytes
	disks          int
	children       []branch
	position       int // of a single disk
}

func (b *branch) add(child branch) {
	if child.disks > 0 {
		b.used, b.capacity, b.disks = b.used+child.used, b.capacity+child.capacity, b.disks+child.disks
		b.children = append(b.children, child)
	}
}

// tree returns the disks of a class that take part in rebalancing: the open ones, and those that are closed because
// they are full.
func (t *Table) tree(class uint8, fixed []bool) (root branch) {
	for i := 0; i < len(t.disks); {
		var domain branch
		for end := t.disks[i].domain.hi; i < end; {
			var node branch
			for end := t.disks[i].node.hi; i < end; i++ {
				switch d := &t.disks[i]; {
				case uint8(d.Class) != class || !d.alive || d.Capacity == 0:
				case !d.Writable && (d.Free >= eggs.MaxBlock || d.fill() < 0.9):
				case fixed[i]:
					node.add(branch{disks: 1})
				default:
					node.add(branch{used: d.fill() * d.size(), capacity: d.size(), disks: 1, position: i})
				}
			}
			domain.add(node)
		}
		root.add(domain)
	}
	return root
}

// perChild returns the lowest limit of blocks per child within which n blocks have a disk, and whether they need every
// place within it.
func (b *branch) perChild(n int) (limit int, tight bool) {
	for ; ; limit++ {
		places := 0
		for _, c := range b.children {
			places += min(limit, c.disks)
		}
		if places >= n {
			return limit, places == n
		}
	}
}

// perNode returns how many of the n blocks of a span the fullest node of a cluster gets.
func (b *branch) perNode(n int) (most int) {
	perDomain, _ := b.perChild(n)
	for _, domain := range b.children {
		limit, _ := domain.perChild(min(perDomain, domain.disks))
		most = max(most, limit)
	}
	return most
}

// isDomain reports whether the children of a branch are nodes.
func (b *branch) isDomain() bool {
	return len(b.children[0].children) > 0 && b.children[0].children[0].children == nil
}

// targets computes how far the disks of a class are from their target fill.
type targets struct {
	off      []float64
	perBlock float64 // the bytes of a branch that has one block of every span
	perNode  int     // a span with so many blocks on a node is not crowded
	zones    [][]int // positions of disks that can exchange blocks
}

// distribute shares bytes among the children of a branch, which holds from fewest to most blocks of each span. With
// exact, the number is the same for all spans, old ones included.
func (x *targets) distribute(b branch, bytes float64, fewest, most, zone int, exact bool) {
	if b.children == nil {
		if b.capacity > 0 {
			x.off[b.position], x.zones[zone] = (b.used-bytes)/b.capacity, append(x.zones[zone], b.position)
		}
		return
	}
	upper, _ := b.perChild(most)
	lower, tight := b.perChild(fewest)
	if !tight {
		lower--
	}
	// A child that has the same number of blocks of every span can neither gain nor lose. Old spans have the numbers of
	// new ones only if any others make them crowded: they need every place, and no node may have more.
	exact = exact && tight && (!b.isDomain() || len(b.children) == 1 || upper >= x.perNode)
	isolated := func(c *branch) bool { return exact && min(lower, c.disks) == min(upper, c.disks) }
	at := func(c *branch, fill float64) float64 {
		if isolated(c) {
			return c.used
		}
		least := min(c.used, float64(min(lower, c.disks))*x.perBlock) // what it holds now is evidently possible
		limit := max(c.used, float64(min(upper, c.disks))*x.perBlock)
		return min(max(fill*c.capacity, least), limit)
	}
	lo, hi := 0.0, 1.0
	for range 24 {
		fill, sum := (lo+hi)/2, 0.0
		for k := range b.children {
			sum += at(&b.children[k], fill)
		}
		if sum < bytes {
			lo = fill
		} else {
			hi = fill
		}
	}
	for k := range b.children {
		c, in := &b.children[k], zone
		if isolated(c) {
			in, x.zones = len(x.zones), append(x.zones, nil)
		}
		x.distribute(*c, at(c, hi), min(lower, c.disks), min(upper, c.disks), in, isolated(c))
	}
}
