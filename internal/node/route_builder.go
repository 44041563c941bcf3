package node

import (
	"cmp"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// routeSources is everything that routes are made from. All of it is immutable.
type routeSources struct {
	cluster eggs.ClusterID
	key     string
	view    *gossip.View
	facts   *wire.Facts
	known   uint32        // the protocol in the data directory; the facts lag behind it while the log is replayed
	down    []eggs.NodeID // known sooner than by gossip
	leaders []eggs.NodeID
	terms   []uint64
}

// routeBuilder makes routes. It reuses the parts of the last ones whose sources have not changed, so that a failover
// costs nothing per disk, and the publisher and the routes' users can tell by the pointers what is new.
type routeBuilder struct {
	last   routeSources
	nodes  []*wire.RouteNode
	disks  []*wire.RouteDisk
	byNode map[eggs.NodeID]nodeDisks
	low    []byte // see lowShards

	// From the facts.
	gone, closed map[uint64]bool // nodes that are removed; disks that take no new blocks
	absent       map[uint64]bool // closed disks that open again by themselves
	defaults     *wire.Routes    // has only what SetDefaultsFrom sets
}

// nodeDisks are the entries of a node's disks, with what they were made from.
type nodeDisks struct {
	domain  string
	infos   []gossip.DiskInfo
	entries []*wire.RouteDisk
}

// build returns new routes, or nil if the sources are those of the last call.
func (b *routeBuilder) build(in routeSources) *wire.Routes {
	last := b.last
	b.last = in
	if in.facts != last.facts {
		b.readFacts(in.facts)
	}
	members := in.view != last.view || in.facts != last.facts
	if members {
		b.buildDisks(in.view, in.facts != last.facts)
		b.low = lowShards(in.view, in.facts)
	}
	switch {
	case members || !slices.Equal(in.down, last.down):
		b.buildNodes(in)
	case in.cluster == last.cluster && in.key == last.key && in.known == last.known &&
		slices.Equal(in.leaders, last.leaders) && slices.Equal(in.terms, last.terms):
		return nil
	}
	r := &wire.Routes{
		Cluster: uint64(in.cluster), Protocol: max(in.facts.GetProtocol(), in.known), Key: in.key,
		Nodes: b.nodes, Disks: b.disks, Terms: in.terms, LowSpace: b.low,
		MemberDisks: b.defaults.MemberDisks, MemberDomains: b.defaults.MemberDomains,
		DefaultSpans: b.defaults.DefaultSpans,
	}
	for _, l := range in.leaders {
		r.Leaders = append(r.Leaders, uint64(l))
	}
	return r
}

func (b *routeBuilder) readFacts(facts *wire.Facts) {
	b.gone, b.closed, b.absent = map[uint64]bool{}, map[uint64]bool{}, map[uint64]bool{}
	b.defaults = &wire.Routes{}
	for _, f := range facts.GetNodes() {
		b.gone[f.Id] = f.Removed
	}
	for d, why := range clusterfacts.LeavingDisks(facts) {
		b.closed[uint64(d)], b.absent[uint64(d)] = true, why == clusterfacts.Absent
	}
	for _, d := range facts.GetDisks() {
		if d.NoWrite {
			b.closed[d.Id], b.absent[d.Id] = true, false
		}
	}
	b.defaults.SetDefaultsFrom(facts)
}

func domainInView(nv *gossip.NodeView) string {
	if nv.Domain == "" {
		return nv.ID.String()
	}
	return nv.Domain
}

func (b *routeBuilder) buildNodes(in routeSources) {
	b.nodes = nil
	for i := range in.view.Nodes {
		if nv := &in.view.Nodes[i]; !b.gone[uint64(nv.ID)] {
			b.nodes = append(b.nodes, &wire.RouteNode{
				Id: uint64(nv.ID), Address: nv.Addr, Domain: domainInView(nv),
				Alive: nv.State == gossip.Alive && !slices.Contains(in.down, nv.ID),
			})
		}
	}
	for _, f := range in.facts.GetNodes() { // members that gossip has not met since it started
		if _, met := in.view.Node(eggs.NodeID(f.Id)); !met && !f.Removed {
			b.nodes = append(b.nodes, &wire.RouteNode{Id: f.Id, Address: f.Address, Domain: f.Domain})
		}
	}
	slices.SortFunc(b.nodes, func(x, y *wire.RouteNode) int { // all nodes must have the same order
		return cmp.Or(strings.Compare(x.Address, y.Address), cmp.Compare(x.Id, y.Id))
	})
}

func (b *routeBuilder) buildDisks(view *gossip.View, newFacts bool) {
	byNode := make(map[eggs.NodeID]nodeDisks, len(view.Nodes))
	disks := make([]*wire.RouteDisk, 0, len(b.disks))
	awaited := awaitedClasses(view, b.closed)
	writable := func(d gossip.DiskInfo) bool {
		return (d.Writable || d.Hung && awaited[d.Class]) && !b.closed[uint64(d.ID)]
	}
	paused := func(d gossip.DiskInfo) bool {
		return !writable(d) && !d.ReadOnly && (!b.closed[uint64(d.ID)] || b.absent[uint64(d.ID)])
	}
	hung := func(d gossip.DiskInfo) bool { return d.Hung }
	for i := range view.Nodes {
		nv := &view.Nodes[i]
		if b.gone[uint64(nv.ID)] {
			continue
		}
		x, domain := b.byNode[nv.ID], domainInView(nv)
		same := x.domain == domain && slices.Equal(x.infos, nv.Disks)
		if same && (newFacts || slices.ContainsFunc(x.infos, hung)) {
			same = slices.EqualFunc(x.infos, x.entries, func(d gossip.DiskInfo, e *wire.RouteDisk) bool {
				return e.Writable == writable(d) && e.Paused == paused(d)
			})
		}
		if !same {
			x = nodeDisks{domain: domain, infos: nv.Disks}
			for _, d := range nv.Disks {
				x.entries = append(x.entries, &wire.RouteDisk{
					Id: uint64(d.ID), Node: uint64(nv.ID), Class: uint32(d.Class), Capacity: d.Capacity, Free: d.Free,
					Writable: writable(d), Paused: paused(d), Domain: domain, Seeks: d.Seeks, Headroom: d.Headroom,
				})
			}
		}
		byNode[nv.ID], disks = x, append(disks, x.entries...)
	}
	if b.byNode = byNode; !slices.Equal(disks, b.disks) {
		b.disks = slices.Clip(disks)
	}
}
