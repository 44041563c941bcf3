package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/model/delta"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// madeUpCluster returns the sources of the routes of nodes with 40 disks each. The first five lead the groups.
func madeUpCluster(rng *rand.Rand, nodes int) routeSources {
	in := routeSources{cluster: 1, key: "0123456789abcdef", view: &gossip.View{}, facts: &wire.Facts{Version: 1}}
	for i := range nodes {
		nv := gossip.NodeView{
			ID: eggs.NodeID(i + 1), Addr: fmt.Sprintf("10.0.%d.%d:3447", i/250, i%250), Domain: fmt.Sprint("rack", i/20),
		}
		in.facts.Nodes = append(in.facts.Nodes, &wire.NodeFact{Id: uint64(nv.ID), Address: nv.Addr, Domain: nv.Domain})
		for range 40 {
			d := gossip.DiskInfo{ID: eggs.DiskID(rng.Uint64()), Capacity: 20e12, Free: rng.Uint64N(20e12), Writable: true}
			nv.Disks = append(nv.Disks, d)
			in.facts.Disks = append(in.facts.Disks, &wire.DiskFact{Id: uint64(d.ID), Node: uint64(nv.ID)})
		}
		in.view.Nodes = append(in.view.Nodes, nv)
	}
	for g := range eggs.Groups {
		in.leaders, in.terms = append(in.leaders, eggs.NodeID(g%5+1)), append(in.terms, 1000)
		in.facts.Groups = append(in.facts.Groups, &wire.PutReplicas{Group: uint32(g), Voters: []uint64{1, 2, 3, 4, 5}})
	}
	return in
}

// madeUpRouter is the part of a node's router that does not need the node.
type madeUpRouter struct {
	*delta.Publisher
	builder routeBuilder
}

func newMadeUpRouter(in routeSources) *madeUpRouter {
	r := &madeUpRouter{Publisher: delta.NewPublisher(&wire.Routes{})}
	r.refresh(in)
	return r
}

var madeUpTime = time.Unix(1e9, 0)

func (r *madeUpRouter) refresh(in routeSources) { r.Update(r.builder.build(in), madeUpTime) }

func encoded(t *testing.T, m wire.Message) []byte {
	b := make([]byte, m.SizeVT())
	_, err := m.MarshalToSizedBufferVT(b)
	require.NoError(t, err)
	return b
}

// countingClient follows the map, and counts the bytes of its frames.
type countingClient struct {
	follower     delta.Follower
	subscription *delta.Subscription
	routes       *wire.Routes
	bytes        int
}

func (c *countingClient) subscribe(t *testing.T, r *madeUpRouter) {
	c.subscription = r.Subscribe(c.follower.Subscribe())
	c.receive(t)
}

func (c *countingClient) receive(t *testing.T) {
	const headers = 16 + 22 // of a frame and of a TLS record
	frame := encoded(t, c.subscription.Next(madeUpTime))
	var err error
	c.routes, err = c.follower.Apply(frame)
	require.NoError(t, err)
	c.bytes += len(frame) + headers
}

// failoverBytes has a node die that leads a fifth of the groups, and elects their leaders over ten publications. It
// returns the bytes that a client gets whose subscription stays, and those of one that was subscribed at the dead node.
func failoverBytes(t *testing.T, in routeSources) (stays, moves int) {
	here, dying := newMadeUpRouter(in), newMadeUpRouter(in)
	var a, b countingClient
	a.subscribe(t, here)
	b.subscribe(t, dying)
	a.bytes, b.bytes = 0, 0
	b.subscribe(t, here)
	step := func() {
		here.refresh(in)
		a.receive(t)
		b.receive(t)
	}
	const dead = 2
	in.down = []eggs.NodeID{dead}
	step()
	for round := range 10 {
		in.leaders, in.terms = slices.Clone(in.leaders), slices.Clone(in.terms)
		for g, l := range in.leaders {
			if l == dead && g/5%10 == round {
				in.leaders[g], in.terms[g] = 3, 1001
			}
		}
		step()
	}
	in.view = &gossip.View{Nodes: slices.Clone(in.view.Nodes)}
	in.view.Nodes[dead-1].State = gossip.Dead
	for i := range in.view.Nodes { // meanwhile all disks are written to
		disks := slices.Clone(in.view.Nodes[i].Disks)
		for j := range disks {
			disks[j].Free /= 2
		}
		in.view.Nodes[i].Disks = disks
	}
	step()
	for _, r := range []*wire.Routes{a.routes, b.routes} {
		down := slices.IndexFunc(r.Nodes, func(n *wire.RouteNode) bool { return !n.Alive })
		if down < 0 || r.Nodes[down].Id != dead || slices.Contains(r.Leaders, dead) || len(r.Disks) != len(in.facts.Disks) {
			t.Errorf("the client has missed the failover: leaders %v", r.Leaders)
		}
	}
	return a.bytes, b.bytes
}

// factsBytes returns the bytes of request and answer when the facts have not changed, and when one disk has.
func factsBytes(t *testing.T, facts *wire.Facts) (idle, changed int) {
	var server delta.FactsServer
	var cache delta.FactsCache
	fetch := func() (bytes int) {
		_, err := cache.Fetch(t.Context(), func(_ context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error) {
			a := &wire.CdcAnswer{}
			a.Facts, a.FactsDelta = server.Answer(q.GetGetFacts(), facts)
			bytes = q.SizeVT() + a.SizeVT()
			return a, nil
		})
		require.NoError(t, err)
		return bytes
	}
	fetch()
	idle = fetch()
	facts = &wire.Facts{Version: 2, Nodes: facts.Nodes, Disks: slices.Clone(facts.Disks), Groups: facts.Groups}
	facts.Disks[77] = &wire.DiskFact{Id: facts.Disks[77].Id, Retired: true}
	return idle, fetch()
}

// statusBytes returns what the facts and the members take in the statuses of all nodes, and in one whole status.
func statusBytes(t *testing.T, in routeSources) (all, one int) {
	var members []*wire.MemberStatus
	for _, nv := range in.view.Nodes {
		members = append(members, &wire.MemberStatus{Id: uint64(nv.ID), Address: nv.Addr, State: nv.State.String()})
	}
	var server delta.FactsServer
	var total atomic.Int64
	got, errs := delta.CollectStatuses(context.Background(), newMadeUpRouter(in).Routes(),
		func(_ context.Context, id eggs.NodeID, q *wire.GetNodeStatus) (*wire.NodeStatus, error) {
			st := &wire.NodeStatus{Id: uint64(id), Facts: in.facts, Members: slices.Clone(members)}
			server.Abridge(q, st)
			total.Add(int64(q.SizeVT() + st.SizeVT()))
			return st, nil
		})
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	return int(total.Load()), got[len(got)-1].SizeVT()
}

// checkMadeUpNodes checks that what a failover, idleness and a status cost does not grow with the cluster.
func checkMadeUpNodes(t *testing.T, nodes int) {
	in := madeUpCluster(seed.Rand(t, 1), nodes)
	r := newMadeUpRouter(in)
	stays, moves := failoverBytes(t, in)
	idle, changed := factsBytes(t, in.facts)
	statuses, status := statusBytes(t, in)
	unchanged := testing.AllocsPerRun(5, func() { r.refresh(in) })
	election := testing.AllocsPerRun(5, func() {
		in.terms = slices.Clone(in.terms)
		in.terms[0]++
		r.refresh(in)
	})
	t.Logf("%d nodes: a map of %d bytes; a failover sends %d, or %d to a client of the dead node; an election takes "+
		"%.0f allocations", nodes, r.Routes().SizeVT(), stays, moves, election)
	t.Logf("facts of %d bytes; asking for them takes %d, or %d after a change; all statuses have %d bytes of facts "+
		"and members, and a whole one has %d", in.facts.SizeVT(), idle, changed, statuses, status)
	for _, c := range []struct {
		what       string
		got, limit int
	}{
		{"bytes of a failover", max(stays, moves), 8000},
		{"bytes for unchanged facts", idle, 64},
		{"bytes for a changed fact", changed, 128},
		{"bytes of all statuses", statuses, status + 100*nodes},
		{"allocations of a refresh without news", int(unchanged), 0},
		{"allocations of an election", int(election), 100},
	} {
		if c.got > c.limit {
			t.Errorf("%s: %d, want at most %d", c.what, c.got, c.limit)
		}
	}
}

// TestMadeUpNodes is TestScaleMadeUpNodes at a small size.
func TestMadeUpNodes(t *testing.T) {
	checkMadeUpNodes(t, 10)
	checkMadeUpNodes(t, 100)
}

// TestReusedRoutesAreCurrent: routes that reuse parts of earlier ones equal those that are made from scratch.
func TestReusedRoutesAreCurrent(t *testing.T) {
	in := madeUpCluster(seed.Rand(t, 1), 6)
	var b routeBuilder
	b.build(in)
	for i, change := range []func(nv *gossip.NodeView, f *wire.Facts){
		func(nv *gossip.NodeView, _ *wire.Facts) { nv.Disks[0].Free++ },
		func(nv *gossip.NodeView, _ *wire.Facts) { nv.Domain = "" },
		func(nv *gossip.NodeView, _ *wire.Facts) { nv.Disks = nv.Disks[1:] },
		func(_ *gossip.NodeView, f *wire.Facts) { f.Disks[0].NoWrite = true },
		func(_ *gossip.NodeView, f *wire.Facts) { f.Nodes[1].Draining = true },
		func(_ *gossip.NodeView, f *wire.Facts) { f.Nodes[1].Draining = false },
		func(_ *gossip.NodeView, f *wire.Facts) { f.Nodes[3].Removed = true },
		func(_ *gossip.NodeView, f *wire.Facts) { f.Nodes = append(f.Nodes, &wire.NodeFact{Id: 99}) },
		func(*gossip.NodeView, *wire.Facts) { in.down = []eggs.NodeID{1} },
		func(*gossip.NodeView, *wire.Facts) { in.key = "other" },
	} {
		before := encoded(t, new(routeBuilder).build(in))
		view, facts := &gossip.View{Nodes: slices.Clone(in.view.Nodes)}, &wire.Facts{}
		view.Nodes[2].Disks = slices.Clone(view.Nodes[2].Disks)
		require.NoError(t, copyMessage(facts, in.facts))
		change(&view.Nodes[2], facts)
		if i < 3 {
			in.view = view
		} else if i < 8 {
			in.facts = facts
		}
		got, want := encoded(t, b.build(in)), encoded(t, new(routeBuilder).build(in))
		if !slices.Equal(got, want) || slices.Equal(got, before) {
			t.Errorf("change %d is missing in the routes", i)
		}
	}
}

// TestRoutesDuringReplay: a node that has restarted reports the protocol that it knew before.
func TestRoutesDuringReplay(t *testing.T) {
	in := madeUpCluster(seed.Rand(t, 0), 5)
	in.known = wire.MaxVersion
	if got := (&routeBuilder{}).build(in).Protocol; got != wire.MaxVersion {
		t.Errorf("the routes have the protocol %d, want %d", got, wire.MaxVersion)
	}
}

// TestPausedDisks: df counts the disks that are not writable only for now, or it would show no space during a restart.
func TestPausedDisks(t *testing.T) {
	for what, row := range map[string]struct {
		change   func(*gossip.DiskInfo, *wire.DiskFact)
		isPaused bool
	}{
		"open":      {func(*gossip.DiskInfo, *wire.DiskFact) {}, false},
		"loading":   {func(d *gossip.DiskInfo, _ *wire.DiskFact) { d.Writable = false }, true},
		"absent":    {func(_ *gossip.DiskInfo, f *wire.DiskFact) { f.Absent = true }, true},
		"read-only": {func(d *gossip.DiskInfo, _ *wire.DiskFact) { d.Writable, d.ReadOnly = false, true }, false},
		"draining":  {func(_ *gossip.DiskInfo, f *wire.DiskFact) { f.Draining = true }, false},
		"closed":    {func(_ *gossip.DiskInfo, f *wire.DiskFact) { f.Absent, f.NoWrite = true, true }, false},
	} {
		in := madeUpCluster(seed.Rand(t, 0), 3)
		d := &in.view.Nodes[0].Disks[0]
		hasID := func(f *wire.DiskFact) bool { return f.Id == uint64(d.ID) }
		row.change(d, in.facts.Disks[slices.IndexFunc(in.facts.Disks, hasID)])
		if got := new(routeBuilder).build(in).Disks[0]; got.Id != uint64(d.ID) || got.Paused != row.isPaused {
			t.Errorf("%s: %v", what, got)
		}
	}
}
