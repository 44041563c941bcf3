package placement

import (
	"cmp"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Table is an index of the disks of one cluster map. Making it takes time in proportion to the number of disks; the
// questions that it answers about a span do not. It is safe for concurrent use.
type Table struct {
	routes *wire.Routes
	disks  []disk // by failure domain, then node; a disk's position is its index here
	index  map[eggs.DiskID]int
	open   []*wire.RouteDisk
	tight  []int // the open disks with less free space than the largest block, by free space
	mixed  bool  // there are both spinning disks and flash
	// flashFirst means that a mixed cluster has more flash than other capacity, so that large spans need it too.
	flashFirst bool
	pools      [sets][sizeClasses]lazyPool
}

// disk is an entry of a Table.
type disk struct {
	*wire.RouteDisk
	alive        bool   // its node
	domain, node extent // the positions of all disks of its failure domain, and of its node
}

// extent is a range of positions, without hi.
type extent struct{ lo, hi int }

func (e extent) has(i int) bool { return e.lo <= i && i < e.hi }

func (d *disk) id() eggs.DiskID { return eggs.DiskID(d.Id) }

// isOpen reports whether the disk accepts blocks.
func (d *disk) isOpen() bool { return d.alive && d.Writable }

// size returns the capacity in bytes, never 0.
func (d *disk) size() float64 { return float64(max(d.Capacity, d.Free, 1)) }

// fill returns the fraction of the disk that is in use, by blocks or by other data.
func (d *disk) fill() float64 { return 1 - float64(d.Free)/d.size() }

// NewTable indexes a cluster map, which must not change afterwards.
func NewTable(routes *wire.Routes) *Table {
	t := &Table{routes: routes, index: make(map[eggs.DiskID]int, len(routes.GetDisks()))}
	t.disks = sortedDisks(distinctDisks(routes, t.index))
	for domain := range runs(t.disks, extent{0, len(t.disks)}, func(d disk) string { return d.Domain }) {
		for node := range runs(t.disks, domain, locationOf) {
			for i := node.lo; i < node.hi; i++ {
				t.disks[i].domain, t.disks[i].node = domain, node
			}
		}
	}
	var hdd, flash, all float64
	for i := range t.disks {
		d := &t.disks[i]
		t.index[d.id()] = i
		all += d.size()
		switch uint8(d.Class) {
		case eggs.ClassHDD:
			hdd += d.size()
		case eggs.ClassFlash:
			flash += d.size()
		}
		if d.isOpen() {
			t.open = append(t.open, d.RouteDisk)
			if d.Free < eggs.MaxBlock {
				t.tight = append(t.tight, i)
			}
		}
	}
	t.mixed, t.flashFirst = hdd > 0 && flash > 0, 2*flash > all
	slices.SortFunc(t.tight, func(a, b int) int { return cmp.Compare(t.disks[a].Free, t.disks[b].Free) })
	return t
}

// distinctDisks returns one entry for each disk, and records their indexes in seen. Two nodes list a disk that has
// moved; the one that is alive counts.
func distinctDisks(routes *wire.Routes, seen map[eggs.DiskID]int) []disk {
	alive := make(map[uint64]bool, len(routes.GetNodes()))
	for _, n := range routes.GetNodes() {
		alive[n.Id] = n.Alive
	}
	disks := make([]disk, 0, len(routes.GetDisks()))
	for _, r := range routes.GetDisks() {
		d := disk{RouteDisk: r, alive: alive[r.Node]}
		if i, ok := seen[d.id()]; !ok {
			seen[d.id()], disks = len(disks), append(disks, d)
		} else if d.alive && !disks[i].isOpen() {
			disks[i] = d
		}
	}
	return disks
}

type location struct {
	domain string
	node   uint64
}

func locationOf(d disk) location { return location{d.Domain, d.Node} }

// sortedDisks orders disks by failure domain and node. A map lists those of a node together, so it sorts the runs.
func sortedDisks(disks []disk) []disk {
	nodes := slices.SortedStableFunc(runs(disks, extent{0, len(disks)}, locationOf), func(x, y extent) int {
		a, b := &disks[x.lo], &disks[y.lo]
		return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Node, b.Node))
	})
	out := make([]disk, 0, len(disks))
	for _, e := range nodes {
		out = append(out, disks[e.lo:e.hi]...)
	}
	return out
}

// runs yields the parts of an extent whose disks have equal keys.
func runs[K comparable](disks []disk, within extent, key func(disk) K) iter.Seq[extent] {
	return func(yield func(extent) bool) {
		for lo := within.lo; lo < within.hi; {
			hi := lo + 1
			for hi < within.hi && key(disks[hi]) == key(disks[lo]) {
				hi++
			}
			if !yield(extent{lo, hi}) {
				return
			}
			lo = hi
		}
	}
}

// Disk returns a disk's entry in the map, or nil.
func (t *Table) Disk(id eggs.DiskID) *wire.RouteDisk {
	if i, ok := t.index[id]; ok {
		return t.disks[i].RouteDisk
	}
	return nil
}

// Alive reports whether a live node serves a disk.
func (t *Table) Alive(id eggs.DiskID) bool {
	i, ok := t.index[id]
	return ok && t.disks[i].alive
}

// All yields the entry of each disk.
func (t *Table) All() iter.Seq[*wire.RouteDisk] {
	return func(yield func(*wire.RouteDisk) bool) {
		for _, d := range t.disks {
			if !yield(d.RouteDisk) {
				return
			}
		}
	}
}

// Open returns the writable disks of live nodes. The caller must not change the list.
func (t *Table) Open() []*wire.RouteDisk { return t.open }

// positions returns the positions of those of the disks that the table has.
func (t *Table) positions(ids []eggs.DiskID) []int {
	out := make([]int, 0, len(ids))
	for _, id := range ids {
		if i, ok := t.index[id]; ok {
			out = append(out, i)
		}
	}
	return out
}

// Cache keeps the Table of the latest cluster map. The zero value is ready to use, and it is safe for concurrent use.
type Cache struct {
	mu     sync.Mutex // held while a table is made
	latest atomic.Pointer[cachedTable]
}

type cachedTable struct {
	routes *wire.Routes
	table  *Table
}

// Table returns the table of a map. Maps that differ only in their leaders share one.
func (c *Cache) Table(routes *wire.Routes) *Table {
	if x := c.latest.Load(); x != nil && x.routes == routes {
		return x.table
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	next := &cachedTable{routes: routes}
	if x := c.latest.Load(); x != nil && sameDisks(x.routes, routes) {
		next.table = x.table
	} else {
		next.table = NewTable(routes)
	}
	c.latest.Store(next)
	return next.table
}

// sameDisks reports whether two maps share their entries of disks, and agree on what else a Table depends on.
func sameDisks(a, b *wire.Routes) bool {
	return slices.Equal(a.GetDisks(), b.GetDisks()) && defaultWidth(a) == defaultWidth(b) &&
		slices.EqualFunc(a.GetNodes(), b.GetNodes(), func(x, y *wire.RouteNode) bool {
			return x.Id == y.Id && x.Alive == y.Alive
		})
}

// defaultWidth returns the number of blocks of the default policy's largest spans, or 0 if the map does not say.
func defaultWidth(routes *wire.Routes) int {
	classes := routes.GetDefaultSpans().GetClasses()
	if len(classes) == 0 {
		return 0
	}
	last := classes[len(classes)-1]
	return int(last.D + last.P)
}
