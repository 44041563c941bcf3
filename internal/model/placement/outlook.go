package placement

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// Outlook is the space that a cluster has left for one class of spans.
type Outlook struct {
	Space
	// IsSafe means that Space is the safe space, in which a node that is down counts as it last reported. Otherwise
	// no amount of free space would make the spans safe, or that is unknown, and Space is what fits on live nodes.
	IsSafe     bool
	Fits       uint64 // bytes of files, safe or not
	Used, Free uint64 // of the disks that the class allows, writable or not
}

// Outlook returns the space for a class of spans. It computes that once.
func (t *Table) Outlook(k eggs.SpanClass) Outlook {
	t.outlookMu.Lock()
	defer t.outlookMu.Unlock()
	k.MaxSize = 0
	o, ok := t.outlooks[k]
	if ok {
		return o
	}
	o.IsSafe = t.knowsAllNodes() && t.CanBeSafe(k)
	rooms := make([]Room, 0, len(t.disks))
	for i := range t.disks {
		if d := &t.disks[i]; setOf(k.Class).has(d) && (d.alive || o.IsSafe) {
			o.Used, o.Free = o.Used+d.Capacity-min(d.Free, d.Capacity), o.Free+d.Free
			if d.Writable {
				rooms = append(rooms, Room{d.Domain, d.Free})
			}
		}
	}
	o.Space = anySpace(rooms, k.Parity)
	if o.Fits = o.Bytes; o.IsSafe {
		o.Space = SafeSpace(rooms, k.Parity)
	}
	t.outlooks[k] = o
	return o
}

// knowsAllNodes reports whether the map has the disks of the nodes that are down. A node does not learn them if it
// starts later.
func (t *Table) knowsAllNodes() bool {
	if len(t.disks) >= int(t.routes.GetMemberDisks()) {
		return true
	}
	hasDisks := map[uint64]bool{}
	for i := 0; i < len(t.disks); i = t.disks[i].node.hi {
		hasDisks[t.disks[i].Node] = true
	}
	isUnknown := func(n *wire.RouteNode) bool { return !n.Alive && !hasDisks[n.Id] }
	return !slices.ContainsFunc(t.routes.GetNodes(), isUnknown)
}

// CanBeSafe reports whether a class of spans would survive the loss of a failure domain if all disks had room, in a
// cluster with enough domains for that.
func (t *Table) CanBeSafe(k eggs.SpanClass) bool {
	var counts []int
	disks := 0
	for domain := range runs(t.disks, extent{0, len(t.disks)}, func(d disk) extent { return d.domain }) {
		n := 0
		for i := domain.lo; i < domain.hi; i++ {
			if d := &t.disks[i]; setOf(k.Class).has(d) && d.Capacity > 0 {
				n++
			}
		}
		counts, disks = append(counts, n), disks+n
	}
	layout, ok := k.Parity.Fit(disks)
	domains := cmp.Or(int(t.routes.GetMemberDomains()), len(counts))
	return ok && domains >= safety.SurvivingDomains && places(counts, int(layout.P)) >= layout.Blocks()
}
