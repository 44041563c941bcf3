package health

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/model/placement"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

const siteBlock = 1 << 20

// site is a cluster whose disks fill with the blocks that the real Chooser places.
type site struct {
	routes  *wire.Routes
	free    []uint64 // of each disk; the map lags behind
	spans   eggs.SpanClass
	chooser placement.Chooser
	rnd     *rand.Rand
}

func (s *site) addDisk(node uint64, domain string, class uint8, blocks, fill float64) {
	if int(node) > len(s.routes.Nodes) {
		s.routes.Nodes = append(s.routes.Nodes, &wire.RouteNode{Id: node, Alive: true, Domain: domain})
	}
	s.free = append(s.free, uint64(blocks*(1-fill))*siteBlock)
	s.routes.Disks = append(s.routes.Disks, &wire.RouteDisk{
		Id: uint64(len(s.free)), Node: node, Domain: domain, Class: uint32(class),
		Capacity: uint64(blocks) * siteBlock, Free: s.free[len(s.free)-1], Writable: true,
	})
}

// randomSite has 3 to 12 nodes of 1 to 8 disks, and the default layout. A third has racks, and a quarter has flash.
// Either all nodes differ, or one to three are new, larger and empty.
func randomSite(rnd *rand.Rand) *site {
	s, nodes, racks := &site{routes: &wire.Routes{}, rnd: rnd}, 3+rnd.IntN(10), 0
	hasFlash, hasGenerations := rnd.IntN(4) == 0, rnd.IntN(2) == 0
	if rnd.IntN(3) == 0 {
		racks = 3 + rnd.IntN(min(nodes, 6)-2)
	}
	perDomain, unit := map[string]int{}, 750/float64(nodes)
	young, factor, disks, fill := 1+rnd.IntN(3), 1.5+2.5*rnd.Float64(), 2+rnd.IntN(7), 0.5+0.35*rnd.Float64()
	for n := range nodes {
		domain := fmt.Sprint("node", n)
		if n < racks {
			domain = fmt.Sprint("rack", n)
		} else if racks > 0 {
			domain = fmt.Sprint("rack", rnd.IntN(racks))
		}
		size, count, used := unit, disks, fill
		if !hasGenerations {
			size, count, used = unit*math.Pow(4, rnd.Float64()), 1+rnd.IntN(8), 0.85*rnd.Float64()
		} else if n < young {
			size, used = unit*factor, 0
		}
		for d := range count {
			class, size := eggs.ClassAny, size
			if !hasGenerations && rnd.IntN(5) == 0 {
				size *= 2
			}
			if hasFlash && d == 2 {
				class, size = eggs.ClassFlash, size/4
			} else if hasFlash {
				class = eggs.ClassHDD
			}
			s.addDisk(uint64(n+1), domain, class, size, used+0.05*rnd.Float64())
		}
		perDomain[domain] += count
	}
	policy := eggs.DefaultSpans(slices.Sorted(maps.Values(perDomain)))
	s.spans = policy[len(policy)-1]
	if o := s.outlook(); !o.IsSafe || o.Bytes < 100*siteBlock*uint64(s.spans.Parity.D) { // chance would dominate
		return randomSite(rnd)
	}
	return s
}

func (s *site) outlook() placement.Outlook { return placement.OutlookOf(s.routes, s.spans) }

func (s *site) renewMap() {
	s.routes = &wire.Routes{Nodes: s.routes.Nodes, Disks: slices.Clone(s.routes.Disks)}
	for i, d := range s.routes.Disks {
		s.routes.Disks[i] = &wire.RouteDisk{
			Id: d.Id, Node: d.Node, Domain: d.Domain, Class: d.Class, Capacity: d.Capacity, Free: s.free[i], Writable: true,
		}
	}
}

// place stores a span as a client does, and returns its bytes, or 0 if it does not fit or is not safe.
func (s *site) place(renews bool) (bytes uint64) {
	open := len(slices.DeleteFunc(slices.Clone(s.free), func(free uint64) bool { return free < siteBlock }))
	k, ok := s.spans.Parity.Fit(open)
	if !ok {
		return 0
	}
	disks, err := s.chooser.Choose(s.routes, placement.Want{Parity: k, BlockSize: siteBlock, ByDefault: true}, s.rnd)
	inDomain := map[string]int{}
	for _, d := range disks {
		inDomain[s.routes.Disks[d-1].Domain]++
		s.free[d-1] -= siteBlock
		renews = renews || s.free[d-1] < siteBlock
	}
	if err != nil || slices.Max(slices.Collect(maps.Values(inDomain))) > int(k.P) {
		return 0
	}
	if renews {
		s.renewMap()
	}
	return uint64(k.D) * siteBlock
}

// warns reports whether the status has the warning low-space for the class that takes most bytes.
func (s *site) warns() bool {
	facts, report := &wire.Facts{Version: 1}, &wire.NodeStatus{Id: 1}
	for _, d := range s.routes.Disks {
		facts.Disks = append(facts.Disks, &wire.DiskFact{Id: d.Id, Node: d.Node, Class: d.Class})
		report.Disks = append(report.Disks, &wire.DiskStatus{
			Id: d.Id, Node: d.Node, Class: d.Class, Capacity: d.Capacity, Free: d.Free, Writable: true,
		})
	}
	report.Facts = facts
	e := &diagnosis{Map: s.routes, Nodes: []*wire.NodeStatus{report}, RootSpans: eggs.SpanPolicy{s.spans}}
	e.index()
	e.lowSpace()
	return slices.ContainsFunc(e.Warnings, func(w *wire.Problem) bool { return w.Subject != "flash" })
}

// followAdvice returns the safe space after adding disks where the status says, and its advice.
func (s *site) followAdvice() (bytes uint64, advice string) {
	more, o := &site{routes: proto.CloneOf(s.routes), free: slices.Clone(s.free), spans: s.spans}, s.outlook()
	advice = WhereToAdd(s.routes, o.Space, 0)
	limits, _ := o.Limits(0)
	if advice == "any node" {
		limits = []string{s.routes.Nodes[s.rnd.IntN(len(s.routes.Nodes))].Domain}
	}
	for _, domain := range limits {
		d := s.routes.Disks[slices.IndexFunc(s.routes.Disks, func(d *wire.RouteDisk) bool { return d.Domain == domain })]
		for range s.spans.Parity.P {
			more.addDisk(d.Node, domain, uint8(d.Class), float64(d.Capacity/siteBlock), 0)
		}
	}
	return more.outlook().Bytes, advice
}

// TestSafeSpaceHolds fills random clusters until the first span is not safe. That takes about what df has promised, the
// warning comes before, and its advice helps.
func TestSafeSpaceHolds(t *testing.T) {
	const spansPerMap = 16
	for n := range seed.Runs(t, 1) {
		clusters, short, ample := seed.Sample(t, 50, 1000), 0, 0
		for i := range clusters {
			s := randomSite(rand.New(rand.NewPCG(n, uint64(i))))
			promised, placed, wide, hasWarned := s.outlook().Bytes, uint64(0), uint64(0), false
			for spans := 0; ; spans++ {
				if !hasWarned && spans%spansPerMap == 0 && s.warns() {
					hasWarned = true
					if after, advice := s.followAdvice(); after <= s.outlook().Bytes {
						t.Errorf("cluster %d: disks for %s change %d bytes to %d", i, advice, s.outlook().Bytes, after)
					}
				}
				bytes := s.place((spans+1)%spansPerMap == 0)
				if bytes == uint64(s.spans.Parity.D)*siteBlock {
					wide += bytes
				}
				if placed += bytes; bytes == 0 {
					break
				}
			}
			share := float64(placed) / float64(promised)
			// Chance decides which of many disks fill last, and so whether narrower spans are safe after that. With
			// new seeds, these exceed the bound in about one cluster of 1,500.
			if share > 1.5 {
				ample++
			}
			isTooMuch := share > 1.5 && (!seed.Chosen() || ample > 6)
			if share < 0.5 || isTooMuch || wide > 2*promised || !hasWarned {
				t.Errorf("cluster %d: %.0f %% of the promise were safe; a warning came: %t", i, 100*share, hasWarned)
			}
			if share < 0.95 {
				short++
			}
		}
		t.Logf("%d of %d clusters took less than 95 %% of the promise", short, clusters)
		if !testing.Short() && 10*short > clusters {
			t.Error("that is more than a tenth")
		}
	}
}

// TestUnequalNodes: with one of three nodes 97 % full the status had no warning, and later it named no node.
func TestUnequalNodes(t *testing.T) {
	const third, kind = "node 00000003 at 10.0.0.3:3447", "that survive the loss of a node"
	fill := func(percents ...uint64) func(scene) {
		return func(s scene) {
			for n, p := range percents {
				for _, d := range s.Nodes[n].Disks {
					d.Capacity, d.Free = 100<<30, (100-p)<<30
				}
			}
		}
	}
	for _, row := range []struct {
		nodes  int
		change func(scene)
		want   map[string]string // by code
	}{
		{3, fill(40, 40, 80), nil},
		{3, fill(40, 40, 97), map[string]string{
			CodeLowSpace: "59 % full, but only 24 GiB more fit in files of 4+2 " + kind + "; add disks to " + third + ", or",
		}},
		{3, func(s scene) { fill(40, 40, 97)(s); s.fixMap(); s.kill(3) }, map[string]string{
			"node-down": "", CodeLowSpace: "add disks to " + third,
		}},
		{3, func(s scene) {
			fill(40, 40, 100)(s)
			s.facts.Protocol, s.Nodes[0].Safety = wire.MaxVersion, &wire.Safety{Crowded: &wire.Tally{Files: 1}, Shards: eggs.Shards}
		}, map[string]string{
			CodeLowSpace: "only 0 B more", "too-few-domains": "add disks to " + third, "files-at-risk": "add disks to " + third,
		}},
		{3, fill(90, 90, 90), map[string]string{CodeLowSpace: "90 % full; add disks to each node,"}},
		{4, fill(90, 90, 90, 90), map[string]string{CodeLowSpace: "90 % full; add disks to any node,"}},
		{4, fill(0, 95, 95, 95), map[string]string{CodeLowSpace: "10.0.0.3:3447 and node 00000004 at 10.0.0.4:3447,"}},
		{6, fill(95, 95, 0, 95, 95, 95), map[string]string{CodeLowSpace: "add disks to the nodes outside " + third}},
	} {
		s := sceneOf(row.nodes)
		s.addDisks(2)
		row.change(s)
		s.run()
		got := map[string]string{}
		for _, p := range slices.Concat(s.Problems, s.Warnings) {
			got[p.Code] = NoteOf(p)
		}
		if !maps.EqualFunc(got, row.want, strings.Contains) {
			t.Errorf("got %q, want %q", got, row.want)
		}
	}
}

// TestSpaceOf: the page drew the warning at 85 %, also where it begins earlier.
func TestSpaceOf(t *testing.T) {
	for _, row := range []struct {
		sizes    []uint64 // of each node's disks, in GiB
		warnAt   int
		unusable uint64
	}{
		{[]uint64{100, 100, 100}, 76, 0},
		{[]uint64{100, 100, 100, 100}, 68, 0},
		{[]uint64{100, 100, 50}, 51, 400},
	} {
		s := sceneOf(len(row.sizes))
		s.addDisks(2)
		for n, size := range row.sizes {
			for _, d := range s.Nodes[n].Disks {
				d.Capacity, d.Free, d.Headroom = size<<30, size<<30, size<<30/10
				d.Node, d.Device = s.Nodes[n].Id, "d"
			}
		}
		s.fixMap()
		if c := SpaceOf(s.Input)[0]; c.WarnAt != row.warnAt || c.Unusable != row.unusable<<30 {
			t.Errorf("%v: %+v", row, c)
		}
	}
}
