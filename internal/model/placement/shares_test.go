package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

var (
	threeCopies = eggs.Parity{D: 1, P: 2}
	fourPlusTwo = eggs.Parity{D: 4, P: 2}
	tenPlusFour = eggs.Parity{D: 10, P: 4}
)

// filled sets the capacity of all disks to 1 TiB, and their fill to what f returns.
func filled(r *wire.Routes, f func(d *wire.RouteDisk) float64) *wire.Routes {
	for _, d := range r.Disks {
		d.Capacity = 1 << 40
		d.Free = uint64((1 - f(d)) * float64(d.Capacity))
	}
	return r
}

func halfFull(*wire.RouteDisk) float64 { return 0.5 }

// inRacks puts the nodes into racks in turn.
func inRacks(r *wire.Routes, racks uint64) *wire.Routes {
	for _, d := range r.Disks {
		d.Domain = fmt.Sprint("rack", d.Node%racks)
	}
	return r
}

// countBlocks places spans, and counts the blocks of each disk.
func countBlocks(t *testing.T, l *leader, spans int, want Want) map[eggs.DiskID]int {
	t.Helper()
	got := map[eggs.DiskID]int{}
	for range spans {
		disks, err := l.Choose(want)
		require.NoError(t, err)
		for _, d := range disks {
			got[d]++
		}
	}
	return got
}

// TestChooseByFreeSpace: a disk's share follows its free space, whether it is emptier or larger.
func TestChooseByFreeSpace(t *testing.T) {
	for _, nodes := range []int{3, 24} {
		for _, larger := range []bool{false, true} {
			routes := filled(fakeRoutes(nodes, 4), func(*wire.RouteDisk) float64 { return 0.75 })
			for _, d := range routes.Disks {
				if d.Id%2 == 1 {
					if d.Free *= 3; larger {
						d.Capacity *= 3
					}
				}
			}
			l := &leader{routes: routes, rnd: seed.Rand(t, 0)}
			var got [2]float64
			for d, n := range countBlocks(t, l, 40*nodes, Want{Parity: threeCopies, BlockSize: 1 << 20}) {
				got[d%2] += float64(n)
			}
			if ratio := got[1] / got[0]; ratio < 2.7 || ratio > 3.3 {
				t.Errorf("%d nodes, larger %v: three times the free space got %.2f times the blocks", nodes, larger, ratio)
			}
		}
	}
}

// TestChooseLimitsEmptyDisk: an empty disk among full ones gets more than its share and at most twice that, of new
// spans and of repairs, also as the only disk of its node. The emptiest disk must not get a block of every span.
func TestChooseLimitsEmptyDisk(t *testing.T) {
	const empty, spans = eggs.DiskID(100), 1500
	for _, x := range []struct {
		nodes, disks int
		parity       eggs.Parity
		alone        bool
	}{{3, 10, fourPlusTwo, false}, {12, 12, fourPlusTwo, false}, {7, 8, fourPlusTwo, true}, {16, 12, tenPlusFour, true}} {
		routes := filled(fakeRoutes(x.nodes, x.disks), func(*wire.RouteDisk) float64 { return 0.9 })
		routes.Disks[0].Free = routes.Disks[0].Capacity
		if x.alone {
			routes.Disks = slices.Delete(routes.Disks, 1, x.disks)
		}
		writer, repairer := &leader{routes: routes, rnd: seed.Rand(t, 0)}, &leader{routes: routes, rnd: seed.Rand(t, 1)}
		var written, repaired float64
		for n := range spans {
			disks, err := writer.Choose(Want{Parity: x.parity, BlockSize: 4 << 20})
			require.NoError(t, err)
			if slices.Contains(disks, empty) {
				written++
			}
			lost := n % len(disks)
			disks, err = repairer.Choose(Want{
				Parity: eggs.Parity{D: 1}, BlockSize: 4 << 20,
				Apart: slices.Concat(disks[:lost], disks[lost+1:]), Blacklist: disks[lost : lost+1],
			})
			require.NoError(t, err)
			if disks[0] == empty {
				repaired++
			}
		}
		share := spans / float64(len(routes.Disks))
		written, repaired = written/share/float64(x.parity.Blocks()), repaired/share
		t.Logf("%+v: %.2f times its share of new blocks, %.2f of repairs", x, written, repaired)
		if written < 1.5 || written > 2 || repaired > 2+2/share { // two blocks for rounding
			t.Errorf("%+v: the empty disk did not get its share", x)
		}
	}
}

// TestChoosePrefers: the spans of a file share their disks for a few MiB, and then move on.
func TestChoosePrefers(t *testing.T) {
	for _, nodes := range []int{10, 100} {
		l := &leader{routes: fakeRoutes(nodes, 6), rnd: seed.Rand(t, 0)}
		want, used := Want{Parity: fourPlusTwo, BlockSize: 1 << 20}, map[eggs.DiskID]bool{}
		for n := range 20 {
			if n == 5 && len(used) != 6 {
				t.Errorf("%d nodes: five spans are on %d disks", nodes, len(used))
			}
			var err error
			want.Prefer, err = l.Choose(want)
			require.NoError(t, err)
			for _, d := range want.Prefer {
				used[d] = true
			}
		}
		if len(used) < 12 {
			t.Errorf("%d nodes: twenty spans are on %d disks", nodes, len(used))
		}
	}
}

// TestChooseRemembersAcrossMaps: disks that share a file system fill evenly also when each span has a new map, and
// when several goroutines choose at once.
func TestChooseRemembersAcrossMaps(t *testing.T) {
	var c Chooser
	want, got, rnd := Want{Parity: fourPlusTwo, BlockSize: 64 << 10}, map[eggs.DiskID]int{}, seed.Rand(t, 0)
	for range 100 {
		disks, err := c.Choose(fakeRoutes(3, 10), want, rnd)
		require.NoError(t, err)
		for _, d := range disks {
			got[d]++
		}
	}
	for d, n := range got {
		if n < 19 || n > 21 {
			t.Errorf("disk %v has %d blocks instead of 20", d, n)
		}
	}
	var wg sync.WaitGroup
	for n := range uint64(4) {
		routes, rnd := fakeRoutes(3+int(n), 10), seed.Rand(t, n)
		wg.Go(func() {
			for range 50 {
				if disks, err := c.Choose(routes, want, rnd); err != nil || slices.Max(disks)/100 > eggs.DiskID(3+n) {
					t.Errorf("%v, %v", disks, err)
				}
			}
		})
	}
	wg.Wait()
}

// TestCacheFollowsTheMap: a table is kept while only leaders change, and not when a node dies.
func TestCacheFollowsTheMap(t *testing.T) {
	var c Cache
	routes := fakeRoutes(3, 2)
	first := c.Table(routes)
	if c.Table(&wire.Routes{Nodes: routes.Nodes, Disks: routes.Disks, Leaders: []uint64{1}}) != first {
		t.Error("a new leader made a new table")
	}
	nodes := slices.Clone(routes.Nodes)
	nodes[0] = &wire.RouteNode{Id: 1}
	if c.Table(&wire.Routes{Nodes: nodes, Disks: routes.Disks}).Alive(100) {
		t.Error("the disk of a dead node is alive")
	}
}

// TestTableOfMovedDisk: a disk that two nodes list is one disk, on the node that is alive.
func TestTableOfMovedDisk(t *testing.T) {
	routes := fakeRoutes(3, 1)
	routes.Nodes[0].Alive = false
	routes.Disks[1].Id, routes.Disks[2].Id = 100, 100
	if table := NewTable(routes); len(table.Open()) != 1 || table.Disk(100).Node != 2 {
		t.Errorf("%v", table.Open())
	}
}

// withFlash makes the first disk of the first nodes flash, and all others spinning disks.
func withFlash(r *wire.Routes, nodes uint64) *wire.Routes {
	for _, d := range r.Disks {
		if d.Class = uint32(eggs.ClassHDD); d.Id%100 == 0 && d.Node <= nodes {
			d.Class = uint32(eggs.ClassFlash)
		}
	}
	return r
}

// TestChooseTiers: with both classes, small spans of the default policy go to flash while it has room and spreads them,
// and large ones don't. An explicit policy means what it says.
func TestChooseTiers(t *testing.T) {
	const all, none, some = "all", "none", "some"
	small := Want{Parity: threeCopies, BlockSize: 1 << 20, ByDefault: true}
	large := Want{Parity: fourPlusTwo, BlockSize: 1 << 20, ByDefault: true}
	repair := func(apart ...eggs.DiskID) Want { return Want{Parity: eggs.Parity{D: 1}, BlockSize: 4096, Apart: apart} }
	for name, x := range map[string]struct {
		flashNodes         uint64
		flashFill, hddFill float64
		want               Want
		onFlash            string
	}{
		"small":                {8, 0.5, 0.5, small, all},
		"large":                {8, 0.5, 0.5, large, none},
		"flash is nearly full": {8, 0.85, 0.5, small, none},
		"two nodes have flash": {2, 0.5, 0.5, small, none},
		"only flash has room":  {8, 0.85, 1, large, all},
		"explicit, any class":  {8, 0.5, 0.5, Want{Parity: threeCopies, BlockSize: 4096}, some},
		"explicit, hdd":        {8, 0.5, 0.5, Want{Parity: threeCopies, BlockSize: 4096, Class: eggs.ClassHDD}, none},
		"explicit, flash":      {2, 0.9, 0.5, Want{Parity: eggs.Parity{D: 1, P: 1}, Class: eggs.ClassFlash}, all},
		"repair on flash":      {8, 0.5, 0.5, repair(100, 200), all},
		"repair on hdd":        {8, 0.5, 0.5, repair(101, 201), none},
		"repair without flash": {2, 0.5, 0.5, repair(100, 200), none},
	} {
		routes := filled(withFlash(fakeRoutes(8, 4), x.flashNodes), func(d *wire.RouteDisk) float64 {
			if uint8(d.Class) == eggs.ClassFlash {
				return x.flashFill
			}
			return x.hddFill
		})
		table, classes := NewTable(routes), map[uint8]bool{}
		for d := range countBlocks(t, &leader{routes: routes, rnd: seed.Rand(t, 0)}, 50, x.want) {
			classes[uint8(table.Disk(d).Class)] = true
		}
		if classes[eggs.ClassFlash] != (x.onFlash != none) || classes[eggs.ClassHDD] != (x.onFlash != all) {
			t.Errorf("%s: the blocks are on the classes %v, want %s on flash", name, classes, x.onFlash)
		}
	}
}

// TestChooseNamed: named disks are taken only if they can have the blocks and spread the span. Otherwise a repair with
// an old map could put two blocks on one disk, or too many in one rack.
func TestChooseNamed(t *testing.T) {
	routes := inRacks(fakeRoutes(8, 3), 4) // nodes n and n+4 share a rack
	routes.Nodes[7].Alive = false
	routes.Disks[9].Writable, routes.Disks[10].Free = false, 10 // 400 and 401
	l := &leader{routes: routes, rnd: seed.Rand(t, 0)}
	for _, x := range []struct {
		apart, named []eggs.DiskID
		ok           bool
	}{
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{300}, true},
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{402, 701}, true},
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{100}, false},
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{500}, false},
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{400}, false},
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{401}, false},
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{800}, false},
		{[]eggs.DiskID{100, 200}, []eggs.DiskID{302}, false}, // blacklisted
		{[]eggs.DiskID{200, 300}, []eggs.DiskID{9}, false},
		{[]eggs.DiskID{100, 101, 200, 201}, []eggs.DiskID{300, 300}, false},
		{[]eggs.DiskID{100, 200, 300, 402}, []eggs.DiskID{500}, true},
		{[]eggs.DiskID{100, 200, 300, 402}, []eggs.DiskID{101}, false},
	} {
		disks, err := l.Choose(Want{
			Parity: eggs.Parity{D: uint8(len(x.named))}, BlockSize: 4096, Apart: x.apart, Disks: x.named,
			Blacklist: []eggs.DiskID{302},
		})
		if x.ok && !slices.Equal(disks, x.named) || !x.ok && eggs.KindOf(err) != eggs.NoSpace {
			t.Errorf("%+v: %v, %v", x, disks, err)
		}
	}
	if _, err := l.Choose(Want{Parity: threeCopies, Disks: []eggs.DiskID{100}}); eggs.KindOf(err) != eggs.Invalid {
		t.Errorf("one disk for three blocks: %v", err)
	}
}

// randomCluster has uneven racks, and disks that are dead, closed or too full for a block of 6000 bytes.
func randomCluster(rnd *rand.Rand) (routes *wire.Routes, usable []eggs.DiskID) {
	routes = fakeRoutes(1+rnd.IntN(20), 1+rnd.IntN(9))
	racks, fullOf10 := 1+rnd.IntN(len(routes.Nodes)), rnd.IntN(9)
	domains := map[uint64]string{}
	for _, n := range routes.Nodes {
		n.Alive, domains[n.Id] = rnd.IntN(8) > 0, fmt.Sprint("rack", rnd.IntN(racks))
	}
	for _, d := range routes.Disks {
		d.Domain, d.Writable, d.Capacity = domains[d.Node], rnd.IntN(5) > 0, 1<<40
		if d.Free = 1 << (13 + rnd.IntN(27)); rnd.IntN(10) < fullOf10 {
			d.Free = rnd.Uint64N(7000)
		}
		if d.Writable && d.Free >= 6000 && routes.Nodes[d.Node-1].Alive {
			usable = append(usable, eggs.DiskID(d.Id))
		}
	}
	rnd.Shuffle(len(usable), func(i, j int) { usable[i], usable[j] = usable[j], usable[i] })
	return routes, usable
}

// mostOf counts the blocks in the fullest domain and on the fullest node, without the table's index.
func mostOf(table *Table, span []eggs.DiskID) (most rank) {
	domains, nodes := map[string]int{}, map[uint64]int{}
	for _, id := range span {
		d := table.Disk(id)
		domains[d.Domain]++
		nodes[d.Node]++
		most = most.max(rank{domains[d.Domain], nodes[d.Node]})
	}
	return most
}

// fewestInDomain returns the lowest limit per domain with which need of the disks can be taken.
func fewestInDomain(table *Table, disks []eggs.DiskID, need int) int {
	for limit := 1; ; limit++ {
		counts, places := map[string]int{}, 0
		for _, id := range disks {
			domain := table.Disk(id).Domain
			if counts[domain]++; counts[domain] <= limit {
				places++
			}
		}
		if places >= need {
			return limit
		}
	}
}

// TestChooseWheneverPossible: in any cluster a span gets distinct, usable disks if there are enough, as few in a domain
// as can be, and is not crowded. Otherwise the balancer would move every new file.
func TestChooseWheneverPossible(t *testing.T) {
	rnd := seed.Rand(t, 0)
	for range 1000 {
		routes, usable := randomCluster(rnd)
		l, banned := &leader{routes: routes, rnd: rnd}, rnd.IntN(2)*rnd.IntN(len(usable)+1)
		want := Want{Parity: eggs.Parity{D: uint8(1 + rnd.IntN(14))}, BlockSize: 6000, Blacklist: usable[:banned]}
		usable = usable[banned:]
		disks, err := l.Choose(want)
		need, table := want.Parity.Blocks(), l.chooser.Table(routes)
		if len(usable) < need {
			if eggs.KindOf(err) != eggs.NoSpace {
				t.Fatalf("%d blocks on %d disks: %v", need, len(usable), err)
			}
			continue
		}
		require.NoError(t, err)
		for k, d := range disks {
			if !slices.Contains(usable, d) || slices.Contains(disks[:k], d) {
				t.Fatalf("%v are not distinct disks of %v", disks, usable)
			}
		}
		if got, fewest := mostOf(table, disks).domain, fewestInDomain(table, usable, need); got != fewest {
			t.Fatalf("%v: %d in a domain, %d would do", disks, got, fewest)
		}
		if banned == 0 && table.Crowded(Span{Disks: disks, BlockSize: 6000}) {
			t.Fatalf("%v is crowded", disks)
		}
	}
}

// TestChooseRacksThenNodes: the blocks that share a rack are on different nodes.
func TestChooseRacksThenNodes(t *testing.T) {
	for _, disks := range []int{3, 12} {
		l := &leader{routes: inRacks(fakeRoutes(16, disks), 4), rnd: seed.Rand(t, 0)}
		for range 100 {
			span, err := l.Choose(Want{Parity: tenPlusFour, BlockSize: 4096})
			require.NoError(t, err)
			if most := mostOf(l.chooser.Table(l.routes), span); most != (rank{4, 1}) {
				t.Fatalf("%v: %+v", span, most)
			}
		}
	}
}

// TestUncrowdEnds: whatever disks a span is on, the balancer's moves end with as few blocks in a domain as can be, even
// if each goes to the worst disk that is not avoided. Within one rack they end with distinct nodes.
func TestUncrowdEnds(t *testing.T) {
	rnd := seed.Rand(t, 0)
	for range 500 {
		routes, usable := randomCluster(rnd)
		if len(usable) == 0 {
			continue
		}
		table, n := NewTable(routes), 1+rnd.IntN(min(14, len(usable)))
		s := Span{Disks: slices.Clone(usable[:n]), BlockSize: 6000}
		for moves := 0; table.Crowded(s); moves++ {
			at, avoid, ok := table.Uncrowd(s, 1000)
			to := slices.IndexFunc(usable, func(d eggs.DiskID) bool {
				return !slices.Contains(avoid, d) && !slices.Contains(s.Disks, d)
			})
			if !ok || to < 0 || moves > n {
				t.Fatalf("%v is crowded after %d moves; another: %v, to %d", s.Disks, moves, ok, to)
			}
			s.Disks[at] = usable[to]
		}
		if got, fewest := mostOf(table, s.Disks).domain, fewestInDomain(table, usable, n); got != fewest {
			t.Fatalf("%v: %d in a domain, %d would do", s.Disks, got, fewest)
		}
	}
	table := NewTable(inRacks(fakeRoutes(3, 2), 1))
	at, avoid, ok := table.Uncrowd(Span{Disks: []eggs.DiskID{200, 100, 101}}, 1000)
	if !ok || at != 1 || !slices.Equal(avoid, []eggs.DiskID{201}) {
		t.Errorf("two blocks on one node of a rack: block %d, not to %v, %v", at, avoid, ok)
	}
}
