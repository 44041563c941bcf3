package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

func fakeRoutes(nodes, disks int) *wire.Routes {
	r := &wire.Routes{}
	for n := range uint64(nodes) {
		r.Nodes = append(r.Nodes, &wire.RouteNode{Id: n + 1, Alive: true})
		for d := range uint64(disks) {
			r.Disks = append(r.Disks, &wire.RouteDisk{
				Id: (n+1)*100 + d, Node: n + 1, Free: 1 << 40, Writable: true, Domain: fmt.Sprint("node", n+1),
			})
		}
	}
	return r
}

// leader is a shard leader's Chooser with its view of the cluster.
type leader struct {
	routes  *wire.Routes
	rnd     *rand.Rand
	chooser Chooser
}

func (l *leader) Choose(want Want) ([]eggs.DiskID, error) {
	return l.chooser.Choose(l.routes, want, l.rnd)
}

// TestChooseEven: three leaders choose disks for 20 GiB, without new gossip. In the end all disks are equally full to
// within 10 %, although they share a file system, so that their free space says nothing, and files prefer their disks.
func TestChooseEven(t *testing.T) {
	rnd := seed.Rand(t, 0)
	for _, blocks := range []uint32{1 << 20, 16 << 20} {
		var leaders []*leader
		for range 3 {
			r := &leader{routes: fakeRoutes(5, 10), rnd: rnd}
			for _, d := range r.routes.Disks {
				d.Capacity, d.Free = 1<<40, 1<<39
			}
			leaders = append(leaders, r)
		}
		used := map[eggs.DiskID]uint64{}
		prefer := make([][]eggs.DiskID, 40)
		for n := uint64(0); n < 20<<30; n += 4 * uint64(blocks) {
			f := rnd.IntN(len(prefer))
			disks, err := leaders[f%3].Choose(Want{
				Parity: eggs.Parity{D: 4, P: 2}, BlockSize: blocks, Prefer: prefer[f],
			})
			require.NoError(t, err)
			prefer[f] = disks
			for _, d := range disks {
				used[d] += uint64(blocks)
			}
		}
		least, most, all := uint64(1<<62), uint64(0), uint64(0)
		for _, d := range leaders[0].routes.Disks {
			n := used[eggs.DiskID(d.Id)]
			least, most, all = min(least, n), max(most, n), all+n
		}
		mean := float64(all) / float64(len(leaders[0].routes.Disks))
		if float64(most) > 1.1*mean || float64(least) < 0.9*mean {
			t.Errorf("blocks of %d: from %d to %d MiB on a disk", blocks, least>>20, most>>20)
		}
	}
}

// TestChooseShared: a span gets the disks of another one only if they could have been chosen for it.
func TestChooseShared(t *testing.T) {
	l := &leader{routes: fakeRoutes(3, 4), rnd: seed.Rand(t, 0)}
	l.routes.Disks[1].Writable, l.routes.Disks[2].Free = false, 1
	a, b, c := eggs.DiskID(l.routes.Disks[0].Id), eggs.DiskID(l.routes.Disks[4].Id), eggs.DiskID(l.routes.Disks[8].Id)
	for say, x := range map[string]struct {
		shared, blacklist []eggs.DiskID
		used              bool
	}{
		"good ones":        {shared: []eggs.DiskID{a, b, c}, used: true},
		"one not writable": {shared: []eggs.DiskID{a + 1, b, c}},
		"a full one":       {shared: []eggs.DiskID{a + 2, b, c}},
		"an unknown one":   {shared: []eggs.DiskID{9, b, c}},
		"two of one node":  {shared: []eggs.DiskID{a, b, b + 1}},
		"a failed one":     {shared: []eggs.DiskID{a, b, c}, blacklist: []eggs.DiskID{c}},
	} {
		for range 10 {
			got, err := l.Choose(Want{
				Parity: eggs.Parity{D: 1, P: 2}, BlockSize: 1 << 16, Shared: x.shared, Blacklist: x.blacklist,
			})
			require.NoError(t, err)
			if slices.Sort(got); slices.Equal(got, x.shared) != x.used {
				t.Errorf("%s: %v were offered, and %v chosen", say, x.shared, got)
			}
		}
	}
}

// TestSharedDisksFillEvenly: 4 GiB of small files come in batches of up to 4 MiB. The disks differ by at most 10 %.
func TestSharedDisksFillEvenly(t *testing.T) {
	const size, total = 112 << 10, 4 << 30
	l := &leader{routes: fakeRoutes(3, 10), rnd: seed.Rand(t, 0)}
	used := map[eggs.DiskID]int{}
	for n := 0; n < total; {
		var disks []eggs.DiskID
		for range 1 + l.rnd.IntN(4<<20/size) {
			var err error
			disks, err = l.Choose(Want{Parity: eggs.Parity{D: 1, P: 2}, BlockSize: size, Shared: disks})
			require.NoError(t, err)
			for _, d := range disks {
				used[d] += size
			}
			n += size
		}
	}
	for _, d := range l.routes.Disks {
		if n, mean := used[eggs.DiskID(d.Id)], total/10; n < mean*95/100 || n > mean*105/100 {
			t.Errorf("disk %d has %d MiB, and the mean is %d", d.Id, n>>20, mean>>20)
		}
	}
}

// TestChooseApart: a repaired block goes to the failure domain that has the fewest blocks of its span, and never to a
// disk that has one.
func TestChooseApart(t *testing.T) {
	rnd := seed.Rand(t, 0)
	r := &leader{routes: fakeRoutes(5, 3), rnd: rnd}
	want := Want{
		Parity: eggs.Parity{D: 1}, BlockSize: 4096, Apart: []eggs.DiskID{100, 200, 301},
	}
	for range 100 {
		disks, err := r.Choose(want)
		if err != nil || disks[0] < 400 {
			t.Fatalf("%v, %v", disks, err)
		}
	}
	want.Apart = append(want.Apart, 400, 500, 101)
	for range 100 {
		disks, err := r.Choose(want)
		if err != nil || disks[0]/100 == 1 {
			t.Fatalf("domain 1 has two blocks already: %v, %v", disks, err)
		}
		for _, d := range want.Apart {
			if disks[0] == d {
				t.Fatalf("disk %d has one of the span's blocks already", d)
			}
		}
	}
	r.routes = fakeRoutes(2, 2)
	want.Apart = []eggs.DiskID{100, 101, 200}
	if disks, err := r.Choose(want); err != nil || disks[0] != 201 {
		t.Fatalf("the last disk: %v, %v", disks, err)
	}
}

// TestChooseInTooFewDomains: a span with more blocks than there are failure domains is placed evenly, so that the
// loss of a domain costs as few blocks as possible. With too few disks it is not placed. Guard: spread.add keeps the
// other disks of a block's domain, at a higher rank.
func TestChooseInTooFewDomains(t *testing.T) {
	rnd := seed.Rand(t, 0)
	want := Want{Parity: eggs.Parity{D: 4, P: 2}, BlockSize: 4096}
	for domains, share := range map[int]int{1: 6, 2: 3, 3: 2, 4: 2, 5: 2, 6: 1} {
		r := &leader{routes: fakeRoutes(domains, 6), rnd: rnd}
		disks, err := r.Choose(want)
		if err != nil {
			t.Fatalf("%d domains: %v", domains, err)
		}
		used := map[eggs.DiskID]int{}
		for _, d := range disks {
			if used[d/100]++; used[d/100] > share {
				t.Errorf("%d domains: %v, more than %d in one", domains, disks, share)
			}
		}
	}
	r := &leader{routes: fakeRoutes(5, 1), rnd: rnd}
	if disks, err := r.Choose(want); eggs.KindOf(err) != eggs.NoSpace {
		t.Errorf("six blocks on five disks: %v, %v", disks, err)
	}
}

// TestChooseSaysWhy: the error says how many disks are needed, how many there are, and what is wrong with the others.
func TestChooseSaysWhy(t *testing.T) {
	rnd := seed.Rand(t, 0)
	routes := fakeRoutes(5, 2)
	routes.Nodes[0].Alive = false
	routes.Disks[2].Writable = false
	routes.Disks[3].Free, routes.Disks[4].Free = 10, 10
	routes.Disks[5].Class = uint32(eggs.ClassFlash)
	r := &leader{routes: routes, rnd: rnd}
	want := Want{
		Parity: eggs.Parity{D: 4, P: 2}, BlockSize: 4096, Class: eggs.ClassHDD,
		Blacklist: []eggs.DiskID{eggs.DiskID(routes.Disks[6].Id)},
	}
	for _, d := range routes.Disks {
		if d.Class == 0 {
			d.Class = uint32(eggs.ClassHDD)
		}
	}
	_, err := r.Choose(want)
	const message = "a span of 4+2 needs 6 disks with 4096 bytes free each, there are 3; not counted: " +
		"2 full, 1 not writable or draining, 1 of another storage class, " +
		"1 that just failed the writer, 2 unreachable"
	if eggs.KindOf(err) != eggs.NoSpace || !strings.Contains(err.Error(), message) {
		t.Errorf("%v; it should say: %s", err, message)
	}
	want.Apart = []eggs.DiskID{eggs.DiskID(routes.Disks[7].Id), eggs.DiskID(routes.Disks[8].Id)}
	want.Parity = eggs.Parity{D: 2}
	const more = "2 more blocks of a span need as many disks beside those that have the others with 4096 bytes free " +
		"each, there are 1;"
	if _, err = r.Choose(want); err == nil || !strings.Contains(err.Error(), more) {
		t.Errorf("%v; it should say: %s", err, more)
	}
}

// TestChooseLeavesOut: disks that are full, flagged, blacklisted or on a dead node are never chosen. Too few disks are
// NoSpace.
func TestChooseLeavesOut(t *testing.T) {
	rnd := seed.Rand(t, 0)
	routes := fakeRoutes(3, 2)
	routes.Nodes[0].Alive = false
	routes.Disks[2].Writable = false
	routes.Disks[3].Free = 10
	r := &leader{routes: routes, rnd: rnd}
	want := Want{Parity: eggs.Parity{D: 1, P: 1}, BlockSize: 4096}
	disks, err := r.Choose(want)
	if err != nil || len(disks) != 2 || disks[0]/100 != 3 || disks[1]/100 != 3 {
		t.Fatalf("%v, %v", disks, err)
	}
	want.Blacklist = disks[:1]
	if _, err := r.Choose(want); eggs.KindOf(err) != eggs.NoSpace {
		t.Fatalf("one disk for two blocks: %v", err)
	}
}

// TestShortageCountsUnservedDisks: the map omits disks that are away, so the error gave no reason.
func TestShortageCountsUnservedDisks(t *testing.T) {
	_, err := new(Chooser).Choose(&wire.Routes{MemberDisks: 6}, Want{Parity: eggs.Parity{D: 4, P: 2}}, nil)
	if eggs.KindOf(err) != eggs.NoSpace || !strings.Contains(err.Error(), "6 not served") {
		t.Error(err)
	}
}
