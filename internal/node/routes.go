package node

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/gossip"
	"eggsfs/internal/clusterfacts"
	"eggsfs/internal/placement"
	"eggsfs/wire"
)

// routesEvery bounds how often new routes are made: subscribers get at most 20 a second.
const routesEvery = 50 * time.Millisecond

// router keeps the routes, by which requests find their leaders and blocks their disks. They come from gossip (which
// nodes are alive), from the groups (which nodes lead) and from the durable facts (what was decided about disks). It
// implements client.Router and raftshard.Blocks.
type router struct {
	n       *Node
	chooser placement.Chooser
	retired atomic.Pointer[retiredSet]

	mu        sync.Mutex
	routes    *wire.Routes
	without   []byte // what routes are without the free space of disks
	published time.Time
	stale     bool // subscribers have older routes
	changed   chan struct{}
	facts     *wire.Facts // the last ones asked for, where this node has no replica of the CDC
	topology  atomic.Pointer[topologyOf]
}

func newRouter(n *Node) *router {
	return &router{n: n, routes: &wire.Routes{Cluster: uint64(n.identity.cluster())}, changed: make(chan struct{})}
}

// Routes returns the newest routes, which never change.
func (r *router) Routes() *wire.Routes {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.routes
}

// Changed returns a channel that is closed when there are new routes.
func (r *router) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// Facts returns the newest durable facts that this node has, never nil: those of its replica of the coordinator, which
// may be new or dropped, or those that it asked for.
func (r *router) Facts() *wire.Facts {
	r.mu.Lock()
	asked := r.facts
	r.mu.Unlock()
	if here := r.n.cdcState.Facts(); here.Version >= asked.GetVersion() {
		return here
	}
	return asked
}

func (r *router) setFacts(f *wire.Facts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.Version >= r.facts.GetVersion() {
		r.facts = f
	}
}

// freeEvery is how often clients are sent the free space of so many disks, if nothing else has changed. It changes
// all the time, and all clients hear of it: each gets 2 KB/s at most.
func freeEvery(disks int) time.Duration { return time.Duration(disks) * 100 * time.Millisecond }

// refresh makes new routes, and publishes them if they differ.
func (r *router) refresh() { r.publish(r.build(r.n.gossip.View(), r.Facts()), time.Now()) }

func (r *router) publish(p *wire.Routes, now time.Time) {
	without := withoutFree(p)
	r.mu.Lock()
	defer r.mu.Unlock()
	same := bytes.Equal(without, r.without)
	free := func(a, b *wire.RouteDisk) bool { return a.Free == b.Free }
	if !same || !slices.EqualFunc(p.Disks, r.routes.Disks, free) {
		p.Version = r.routes.Version + 1
		r.routes, r.without, r.stale = p, without, true
	}
	if !r.stale || same && now.Sub(r.published) < freeEvery(len(p.Disks)) {
		return
	}
	r.published, r.stale = now, false
	close(r.changed)
	r.changed = make(chan struct{})
}

// withoutFree returns what routes that nobody has seen yet say besides the free space of disks.
func withoutFree(p *wire.Routes) []byte {
	free := make([]uint64, len(p.Disks))
	for i, d := range p.Disks {
		free[i], d.Free = d.Free, 0
	}
	b, _ := p.MarshalVT() // this message can always be encoded
	for i, d := range p.Disks {
		d.Free = free[i]
	}
	return b
}

func (r *router) build(view *gossip.View, facts *wire.Facts) *wire.Routes {
	p := &wire.Routes{Cluster: uint64(r.n.identity.cluster()), Protocol: facts.GetProtocol()}
	domain, gone := map[uint64]string{}, map[uint64]bool{}
	for _, f := range facts.GetNodes() {
		gone[f.Id] = f.Removed
	}
	down := r.n.host.Down() // known sooner than by gossip
	for _, nv := range view.Nodes {
		if gone[uint64(nv.ID)] {
			continue
		}
		d := nv.Domain
		if d == "" {
			d = nv.ID.String()
		}
		domain[uint64(nv.ID)] = d
		p.Nodes = append(p.Nodes, &wire.RouteNode{
			Id: uint64(nv.ID), Address: nv.Addr, Domain: d,
			Alive: nv.State == gossip.Alive && !slices.Contains(down, nv.ID),
		})
	}
	for _, f := range facts.GetNodes() { // members that gossip has not met since it started
		if !f.Removed && !slices.ContainsFunc(p.Nodes, func(n *wire.RouteNode) bool { return n.Id == f.Id }) {
			p.Nodes = append(p.Nodes, &wire.RouteNode{Id: f.Id, Address: f.Address, Domain: f.Domain})
		}
	}
	slices.SortFunc(p.Nodes, func(a, b *wire.RouteNode) int { return strings.Compare(a.Address, b.Address) })
	closed := map[uint64]bool{} // for writing
	for d := range clusterfacts.LeavingDisks(facts) {
		closed[uint64(d)] = true
	}
	for _, d := range facts.GetDisks() {
		closed[d.Id] = closed[d.Id] || d.NoWrite
	}
	p.SetDefaultsFrom(facts)
	for _, nv := range view.Nodes {
		if gone[uint64(nv.ID)] {
			continue
		}
		for _, d := range nv.Disks {
			rd := &wire.RouteDisk{
				Id: uint64(d.ID), Node: uint64(nv.ID), Class: uint32(d.Class), Capacity: d.Capacity, Free: d.Free,
				Writable: d.Writable && !closed[uint64(d.ID)], Domain: domain[uint64(nv.ID)],
			}
			p.Disks = append(p.Disks, rd)
		}
	}
	leaders, terms := r.n.host.Leaders()
	p.Terms = terms
	p.Key = r.n.key.Signs()
	for _, l := range leaders {
		p.Leaders = append(p.Leaders, uint64(l))
	}
	return p
}
