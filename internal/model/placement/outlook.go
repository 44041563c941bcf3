package placement

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Outlook is the space that a cluster has left for one class of spans.
type Outlook struct {
	Space
	// IsSafe means that Space is the safe space, in which a node that is down or starting counts as it last
	// reported. Otherwise no free space would make the spans safe, or that is unknown: Space is what fits on the
	// nodes that are up.
	IsSafe     bool
	Fits       uint64 // bytes of files, safe or not
	Used, Free uint64 // of the disks that the class allows, writable or not
	// Available is the bytes of files that df offers. It is the size of Space, unless an operator has closed so many
	// disks that no free space on the others would make the spans safe. Then it is Fits.
	Available uint64
}

// OutlookOf returns the space for a class of spans. It needs no Table, which would take longer to make.
func OutlookOf(routes *wire.Routes, k eggs.SpanClass) (o Outlook) {
	o.IsSafe = knowsAllNodes(routes) && CanBeSafe(routes, k)
	rooms := make([]Room, 0, len(routes.GetDisks()))
	for d, isUp := range DisksFor(routes, k) {
		if isUp || o.IsSafe {
			o.Used, o.Free = o.Used+d.Capacity-min(d.Free, d.Capacity), o.Free+d.Free
			if d.Writable || d.Paused && o.IsSafe {
				rooms = append(rooms, Room{d.Domain, d.Free})
			}
		}
	}
	o.Space = anySpace(rooms, k.Parity)
	if o.Fits = o.Bytes; o.IsSafe {
		o.Space = SafeSpace(rooms, k.Parity)
	}
	o.Available = o.Bytes
	if o.Bytes < o.Fits && !canBeSafeOn(routes, k, isOpen) {
		o.Available = o.Fits
	}
	return o
}

// isOpen reports whether a disk takes blocks whenever it answers and has free space.
func isOpen(d *wire.RouteDisk) bool { return d.Writable || d.Paused }

// DisksFor yields the disks that a class of spans may use, and whether their nodes are up. A node that is down may
// still list a disk that has moved to another, which is left out.
func DisksFor(routes *wire.Routes, k eggs.SpanClass) iter.Seq2[*wire.RouteDisk, bool] {
	return func(yield func(*wire.RouteDisk, bool) bool) {
		down := downNodes(routes)
		var uncertain []*wire.RouteDisk
		hasMoved := map[uint64]bool{}
		for _, d := range routes.GetDisks() {
			if down[d.Node] {
				uncertain, hasMoved[d.Id] = append(uncertain, d), false
			}
		}
		allows := func(d *wire.RouteDisk) bool { return d.Node != 0 && setOf(k.Class).has(&disk{RouteDisk: d}) }
		for _, d := range routes.GetDisks() {
			if down[d.Node] {
				continue
			}
			if _, isListedTwice := hasMoved[d.Id]; isListedTwice {
				hasMoved[d.Id] = true
			}
			if allows(d) && !yield(d, true) {
				return
			}
		}
		for _, d := range uncertain {
			if !hasMoved[d.Id] && allows(d) && !yield(d, false) {
				return
			}
		}
	}
}

func downNodes(routes *wire.Routes) map[uint64]bool {
	down := map[uint64]bool{}
	for _, n := range routes.GetNodes() {
		if !n.Alive {
			down[n.Id] = true
		}
	}
	return down
}

// knowsAllNodes reports whether the map has the disks of the nodes that are down. A node does not learn them if it
// starts later.
func knowsAllNodes(routes *wire.Routes) bool {
	unknown := downNodes(routes)
	for _, d := range routes.GetDisks() {
		delete(unknown, d.Node)
	}
	return len(unknown) == 0 || len(routes.GetDisks()) >= int(routes.GetMemberDisks())
}

// CanBeSafe reports whether a class of spans would survive the loss of a failure domain if all disks had room, in a
// cluster with enough domains for that.
func CanBeSafe(routes *wire.Routes, k eggs.SpanClass) bool {
	return canBeSafeOn(routes, k, func(*wire.RouteDisk) bool { return true })
}

// canBeSafeOn is CanBeSafe for spans that use only some of the disks.
func canBeSafeOn(routes *wire.Routes, k eggs.SpanClass, uses func(*wire.RouteDisk) bool) bool {
	counts, disks := map[string]int{}, 0
	for d := range DisksFor(routes, k) {
		if d.Capacity > 0 && uses(d) {
			counts[d.Domain]++
			disks++
		}
	}
	layout, ok := k.Parity.Fit(disks)
	return ok && cmp.Or(int(routes.GetMemberDomains()), len(counts)) >= safety.SurvivingDomains &&
		places(slices.Collect(maps.Values(counts)), int(layout.P)) >= layout.Blocks()
}

// OutlookCache keeps the outlooks of the latest cluster map. The zero value is ready to use, and it is safe for
// concurrent use.
type OutlookCache struct {
	mu      sync.Mutex
	routes  *wire.Routes
	byClass map[eggs.SpanClass]Outlook
}

// Get returns OutlookOf. Maps that differ only in their leaders share the result.
func (c *OutlookCache) Get(routes *wire.Routes, k eggs.SpanClass) Outlook {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byClass == nil || c.routes != routes && !sameDisks(c.routes, routes) {
		c.byClass = map[eggs.SpanClass]Outlook{}
	}
	c.routes = routes
	o, ok := c.byClass[k]
	if !ok {
		o = OutlookOf(routes, k)
		c.byClass[k] = o
	}
	return o
}
