package delta

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// mutate returns a list in which a few entries are added, removed, moved or changed. Ids may repeat, as that of a disk
// does while it moves to another node.
func mutate[T any](rng *rand.Rand, list []T, entry func(id uint64) T) []T {
	list = slices.Clone(list)
	for range rng.IntN(3) {
		x := entry(1 + rng.Uint64N(400))
		if len(list) > 0 && rng.IntN(2) == 0 {
			i := rng.IntN(len(list))
			if rng.IntN(2) == 0 {
				x = list[i]
			}
			if list = slices.Delete(list, i, i+1); rng.IntN(2) == 0 {
				continue
			}
		}
		list = slices.Insert(list, rng.IntN(len(list)+1), x)
	}
	return list
}

// TestEditsAreShort: an entry that is added, removed or moved must not make the entries around it travel.
func TestEditsAreShort(t *testing.T) {
	old := []uint64{1, 2, 3, 4, 5, 6}
	for _, now := range [][]uint64{{9, 1, 2, 3, 4, 5, 6}, {1, 3, 4, 5, 6}, {2, 3, 4, 5, 6, 1}, {6, 1, 2, 3, 4, 5}, nil} {
		edits, at := diff(old, now, func(x uint64) uint64 { return x }, func(a, b uint64) bool { return true })
		if got, ok := patch(old, edits, pick(now, at)); !ok || !slices.Equal(got, now) || len(at) > 1 {
			t.Errorf("%v: edits %v insert %v, and give %v", now, edits, at, got)
		}
	}
	for _, edits := range [][]uint32{{1}, {7, 0, 1}, {1<<32 - 1, 2, 1}, {0, 0, 2}, {0, 1, 0}, nil} {
		if _, ok := patch(old, edits, []uint64{9}); ok {
			t.Errorf("edits %v are accepted", edits)
		}
	}
}

func someRoutes(disks int) *wire.Routes {
	r := &wire.Routes{Cluster: 7, Leaders: make([]uint64, 5), Terms: make([]uint64, 5)}
	for i := range uint64(4) {
		r.Nodes = append(r.Nodes, &wire.RouteNode{Id: i + 1, Alive: true})
	}
	for i := range uint64(disks) {
		r.Disks = append(r.Disks, &wire.RouteDisk{Id: i + 1, Node: i%4 + 1, Free: 1000})
	}
	return r
}

// changeRoutes returns a map that differs in one part.
func changeRoutes(rng *rand.Rand, old *wire.Routes) *wire.Routes {
	r := clone(old)
	switch rng.IntN(6) {
	case 0:
		r.Nodes = mutate(rng, r.Nodes, func(id uint64) *wire.RouteNode { return &wire.RouteNode{Id: id} })
	case 1:
		r.Disks = mutate(rng, old.Disks, func(id uint64) *wire.RouteDisk {
			return &wire.RouteDisk{Id: id, Free: rng.Uint64N(9), Writable: true}
		})
	case 2:
		r.Disks[rng.IntN(len(r.Disks))].Free = rng.Uint64N(9)
	case 3:
		for _, n := range r.Nodes {
			n.Alive = rng.IntN(2) == 0
		}
	case 4:
		g := rng.IntN(len(r.Leaders))
		r.Leaders[g], r.Terms[g] = rng.Uint64N(3), rng.Uint64N(3)
	case 5:
		r.Key, r.Protocol = []string{"", "k"}[rng.IntN(2)], rng.Uint32N(2)
		r.SetDefaults([]int{rng.IntN(9)})
	}
	return r
}

func withoutFree(r *wire.Routes) []byte {
	r = clone(r)
	for _, d := range r.Disks {
		d.Free = 0
	}
	return encode(r)
}

// TestFollowerHasTheMapOfItsNode: a subscriber that skips versions, and moves between nodes that lag and restart, has
// exactly the map of its node after each frame. In a large map free space may lag, until it is due. Maps that it got
// earlier do not change, and a released subscriber gets whole maps.
func TestFollowerHasTheMapOfItsNode(t *testing.T) {
	for _, disks := range []int{30, fewDisks + 40} {
		rng, now := seed.Rand(t, uint64(disks)), time.Unix(1e9, 0)
		truth := someRoutes(disks)
		nodes := []*Publisher{NewPublisher(&wire.Routes{}), NewPublisher(&wire.Routes{})}
		var f Follower
		p := nodes[0]
		s := p.Subscribe(f.Subscribe())
		got, was := &wire.Routes{}, []byte{}
		next := func() {
			t.Helper()
			r, err := f.Apply(encode(s.Next(now)))
			require.NoError(t, err)
			if !bytes.Equal(withoutFree(r), withoutFree(p.Routes())) || !bytes.Equal(encode(got), was) {
				t.Fatalf("got  %v\nwant %v", r, p.Routes())
			}
			clear(got.Leaders) // the caller may
			got, was = r, encode(r)
		}
		for range 400 {
			truth = changeRoutes(rng, truth)
			for _, p := range nodes {
				if rng.IntN(4) > 0 {
					r := &wire.Routes{}
					copyExcept(r, truth)
					p.Update(r, now)
				}
			}
			if i := rng.IntN(20); i < 4 {
				if i == 0 {
					nodes[0] = NewPublisher(clone(truth))
				}
				p = nodes[i%2]
				s = p.Subscribe(f.Subscribe())
			}
			if rng.IntN(3) > 0 {
				next()
			}
			if rng.IntN(10) > 0 {
				continue
			}
			next()
			changed := p.Changed()
			now = now.Add(time.Hour)
			if p.Update(nil, now); closed(changed) {
				next()
			}
			want := encode(p.Routes())
			if !bytes.Equal(was, want) || !bytes.Equal(encode(p.Subscribe(&wire.WatchRoutes{}).Next(now)), want) {
				t.Fatalf("got  %v\nwant %v", got, p.Routes())
			}
		}
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// TestWrongBaseIsRefused: a delta applies neither after a missed frame, nor to the map of another node or process that
// has the same version. The next subscription gets a whole map then.
func TestWrongBaseIsRefused(t *testing.T) {
	var now time.Time
	frames := func(disks int) (all [][]byte) {
		p := NewPublisher(someRoutes(disks))
		s := p.Subscribe(&wire.WatchRoutes{Deltas: true})
		for g := range 3 {
			all = append(all, encode(s.Next(now)))
			r := clone(p.Routes())
			r.Leaders[g]++
			p.Update(r, now)
		}
		return all
	}
	a, b := frames(200), frames(201)
	for what, order := range map[string][][]byte{
		"missed": {a[0], a[2]}, "repeated": {a[0], a[1], a[1]}, "other node": {a[0], b[1]}, "no base": {a[1]},
	} {
		var f Follower
		for i, frame := range order {
			if _, err := f.Apply(frame); (eggs.KindOf(err) == eggs.Corrupt) != (i == len(order)-1) {
				t.Errorf("%s: frame %d: %v", what, i, err)
			}
		}
		if f.Subscribe().Layout != nil {
			t.Errorf("%s: the next subscription names a base", what)
		}
	}
}

// TestWholeMapIsNoBase: a map that was not sent as a delta is no base for one.
func TestWholeMapIsNoBase(t *testing.T) {
	var f Follower
	_, err := f.Apply(encode(NewPublisher(someRoutes(3)).Subscribe(f.Subscribe()).Next(time.Time{})))
	require.NoError(t, err)
	f.Subscribe()
	if r, err := f.Apply(encode(someRoutes(9))); err != nil || len(r.Disks) != 9 || f.Subscribe().Layout != nil {
		t.Errorf("%v, %v", r, err)
	}
}

// TestPublishedOnChange: thousands of clients hear of each publication. So there is none when nothing is new, and one
// for free space only occasionally. All get the same bytes, not an encoding each.
func TestPublishedOnChange(t *testing.T) {
	p, now := NewPublisher(&wire.Routes{}), time.Unix(1e9, 0)
	a, b := p.Subscribe(&wire.WatchRoutes{Deltas: true}), p.Subscribe(&wire.WatchRoutes{Deltas: true})
	publish := func(free uint64, alive, want bool) {
		t.Helper()
		r := someRoutes(50)
		r.Disks[3].Free, r.Nodes[1].Alive = free, alive
		changed := p.Changed()
		if p.Update(r, now); closed(changed) != want || p.Routes().Disks[3].Free != free {
			t.Errorf("published: %v", closed(changed))
		}
		x, y := a.Next(now).(frame), b.Next(now).(frame)
		if len(x) > 2 && (&x[1][0] != &y[1][0] || &x[2][0] != &y[2][0]) {
			t.Error("a delta is encoded twice")
		}
	}
	publish(1000, true, true)
	publish(1000, true, false)
	publish(1000, false, true)
	publish(900, false, false)
	publish(800, false, false)
	now = now.Add(FreeEvery(50))
	publish(800, false, true)
	now = now.Add(time.Hour)
	publish(800, false, false)
}

// TestCacheHasTheFacts: a cache returns exactly the coordinator's facts, whether its leader is new, of an older release,
// or has other facts with the same version, as after a restore.
func TestCacheHasTheFacts(t *testing.T) {
	rng, facts, server := seed.Rand(t, 1), &wire.Facts{}, &FactsServer{}
	var cache FactsCache
	deltas := 0
	for range 500 {
		if rng.IntN(3) > 0 {
			facts = &wire.Facts{
				Version: facts.Version + rng.Uint64N(2), Replicas: rng.Uint32N(2),
				Nodes: mutate(rng, facts.Nodes, func(id uint64) *wire.NodeFact { return &wire.NodeFact{Id: id} }),
				Disks: mutate(rng, facts.Disks, func(id uint64) *wire.DiskFact {
					return &wire.DiskFact{Id: id % 9, Node: id}
				}),
				Groups: mutate(rng, facts.Groups, func(id uint64) *wire.PutReplicas {
					return &wire.PutReplicas{Group: uint32(id % 3), Voters: []uint64{id}}
				}),
			}
		}
		if rng.IntN(20) == 0 {
			server = &FactsServer{}
		}
		got, err := cache.Fetch(t.Context(), func(_ context.Context, q *wire.CdcQuery) (*wire.CdcAnswer, error) {
			a := &wire.CdcAnswer{Facts: facts}
			if rng.IntN(20) > 0 {
				a.Facts, a.FactsDelta = server.Answer(q.GetGetFacts(), facts)
			}
			if len(a.FactsDelta.GetBase()) > 0 {
				deltas++
			}
			return clone(a), nil
		})
		if err != nil || !bytes.Equal(encode(got), encode(facts)) {
			t.Fatalf("got  %v, %v\nwant %v", got, err, facts)
		}
	}
	if deltas < 400 || len(server.served) > maxServed {
		t.Errorf("%d deltas, %d versions remembered", deltas, len(server.served))
	}
	_, err := cache.Fetch(t.Context(), func(context.Context, *wire.CdcQuery) (*wire.CdcAnswer, error) {
		return &wire.CdcAnswer{FactsDelta: &wire.FactsDelta{Base: []byte("other")}}, nil
	})
	if eggs.KindOf(err) != eggs.Corrupt || cache.last.Load().digest != nil {
		t.Errorf("an answer for another base: %v", err)
	}
}

// TestStatusesKeepWhatDiffers: abridged statuses lose nothing that a diagnosis needs: newer facts, and members that one
// node has as dead, reaches by TCP only, or does not know. That holds also if the coordinator's leader does not answer.
func TestStatusesKeepWhatDiffers(t *testing.T) {
	const nodes, leader, silent, ahead, behind, released, cutOff, noUDP, ignorant = 12, 2, 3, 4, 5, 6, 7, 8, 9
	r := &wire.Routes{Leaders: make([]uint64, eggs.Groups)}
	for id := range uint64(nodes) {
		r.Nodes = append(r.Nodes, &wire.RouteNode{Id: id + 1, Alive: true})
	}
	status := func(id uint64) *wire.NodeStatus {
		st := &wire.NodeStatus{Id: id, Facts: &wire.Facts{Version: 5, Nodes: []*wire.NodeFact{{Id: 1}}}}
		for _, n := range r.Nodes {
			st.Members = append(st.Members, &wire.MemberStatus{Id: n.Id, Address: fmt.Sprint(n.Id), State: alive})
		}
		st.Members[silent-1].State, st.Members[silent-1].Since = "dead", int64(id)
		switch id {
		case ahead:
			st.Facts.Version++
		case behind:
			st.Facts.Version--
		case cutOff:
			st.Members[0].State = "dead"
		case noUDP:
			st.Members[5].TcpOnly = true
		case ignorant:
			st.Members = st.Members[1:]
		}
		return st
	}
	for _, r.Leaders[eggs.CDCGroup] = range []uint64{leader, silent} {
		var abridged sync.Map
		all, errs := CollectStatuses(t.Context(), r,
			func(_ context.Context, id eggs.NodeID, q *wire.GetNodeStatus) (*wire.NodeStatus, error) {
				if id == silent {
					return nil, eggs.Unavailable
				}
				st := status(uint64(id))
				if id != released {
					new(FactsServer).Abridge(q, st)
				}
				abridged.Store(id, st.Facts == nil && st.MembersOmitted)
				return clone(st), nil
			})
		if is, _ := abridged.Load(eggs.NodeID(nodes)); len(all) != nodes-1 || len(errs) != 1 || is != true {
			t.Fatalf("%d statuses, errors %v, abridged: %v", len(all), errs, is)
		}
		for _, st := range all {
			want := status(st.Id)
			want.Facts.Version = max(want.Facts.Version, 5)
			if !bytes.Equal(encode(st), encode(want)) {
				t.Errorf("got  %v\nwant %v", st, want)
			}
		}
	}
}
