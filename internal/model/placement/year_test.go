package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// year is a model that is filled to 80 %, loses disks and gains nodes.
type year struct {
	*model
	perNode, racks int
	day, grown     int     // today, and when nodes were last added
	worstShare     float64 // the most that a disk got in a quarter, as a multiple of its share
	worstFill      float64 // the widest range of the fills of settled disks
}

const (
	yearCapacity = 400 // blocks of a disk, so that one is 0.25 % of it
	yearStep     = 4   // days between two maps
	// movesPerStep is 10 % of a disk a day: 25 MB/s on 20 TB.
	movesPerStep = yearStep * yearCapacity / 10
	settleDays   = 16 // after which a new disk or node must be as full as the others
	// failuresPerYear is well above the usual 1.5 % of the disks.
	failuresPerYear = 0.05
)

func (y *year) addNodes(n int) {
	y.grown = y.day
	for range n {
		rack, first := "", len(y.disks)
		if y.racks > 0 {
			rack = fmt.Sprint("rack", int(y.nodes)%y.racks)
		}
		y.addNode(rack, slices.Repeat([]int{yearCapacity}, y.perNode)...)
		for i := first; i < len(y.disks); i++ {
			y.disks[i].born = y.day
		}
	}
}

// fail replaces disks with empty ones, and returns the blocks that they had.
func (y *year) fail(disks float64) (lost []int32) {
	for range int(disks + y.rnd.Float64()) {
		if d := &y.disks[y.rnd.IntN(len(y.disks))]; !d.failed {
			lost, d.blocks, d.failed = append(lost, d.blocks...), nil, true
			y.disks = append(y.disks, modelDisk{node: d.node, domain: d.domain, capacity: d.capacity, born: y.day})
		}
	}
	return lost
}

func (y *year) repair(routes *wire.Routes, lost []int32) {
	for _, block := range lost {
		s, at := y.span(block)
		to, err := y.chooser.Choose(routes, Want{
			Parity: eggs.Parity{D: 1}, BlockSize: modelBlock, Apart: slices.Delete(s.Disks, at, at+1),
		}, y.rnd)
		require.NoError(y.t, err)
		y.put(block, to[0])
		y.disks[to[0]].got++
	}
}

// check compares the fills, and at the end of a quarter the shares. A disk that is young is allowed two blocks for
// rounding.
func (y *year) check(quarterEnds bool) {
	least, most := math.Inf(1), 0.0
	for i := range y.disks {
		d := &y.disks[i]
		if !d.failed && (d.born == 0 || y.day-d.born >= settleDays) {
			least, most = min(least, d.fill()), max(most, d.fill())
		}
		if quarterEnds && d.share > 0 {
			y.worstShare = max(y.worstShare, min(d.got/d.share, max(d.got-2, 0)/min(d.share, 20)))
			d.got, d.share = 0, 0
		}
	}
	if y.day-y.grown >= settleDays {
		y.worstFill = max(y.worstFill, most-least)
	}
}

// runYear simulates a year that ends with so many nodes, a quarter of which join in it.
func runYear(t *testing.T, nodes, perNode, racks, width int) {
	y := &year{model: newModel(t, width), perNode: perNode, racks: racks}
	joining := max(nodes/12, 1)
	y.addNodes(nodes - 3*joining)
	const steps, quarter = 92, 23
	spans := nodes * perNode * yearCapacity * 8 / 10 / width / steps
	for step := 1; step <= steps; step++ {
		if y.day = step * yearStep; step > quarter && step%quarter == 1 {
			y.addNodes(joining)
		}
		lost := y.fail(failuresPerYear * float64(len(y.disks)) / steps)
		routes := y.routes()
		y.repair(routes, lost)
		y.write(routes, spans)
		for _, d := range routes.Disks {
			y.disks[d.Id].share += float64(spans*width+len(lost)) / float64(len(routes.Disks))
		}
		for range 2 {
			y.rebalance(y.routes(), movesPerStep/2)
		}
		y.check(step%quarter == 0)
	}
	table := NewTable(y.routes())
	for block := 0; block < len(y.blocks); block += 16 * width {
		if s, _ := y.span(int32(block)); table.Crowded(s) || mostOf(table, s.Disks).node > 1 {
			t.Fatalf("%v is crowded", s.Disks)
		}
	}
	t.Logf("%d disks, %d blocks, %d moves: at most %.2f times a disk's share in a quarter; fills within %.1f %%",
		len(table.Open()), len(y.blocks), y.moves, y.worstShare, 100*y.worstFill)
	if y.worstShare > 2 || y.worstFill > 0.05 {
		t.Error("the limits are 2 times and 5 %")
	}
}

// TestYear: through a year of writes, failures and new nodes, no disk gets more than twice its share of new and
// repaired blocks, and all are equally full to within 5 %, except for some days after a change.
func TestYear(t *testing.T) {
	runYear(t, 12, 12, 0, 6)
}

// countingSource counts the random numbers that are drawn from it.
type countingSource struct {
	rand.Source
	n int
}

func (s *countingSource) Uint64() uint64 { s.n++; return s.Source.Uint64() }

// costOf returns the random numbers, steps and allocations for a span of 4+2, in a cluster with uneven fills, an empty
// disk, a full one and a dead node. Each disk gets a block or two first.
func costOf(t *testing.T, nodes, perNode int) [3]float64 {
	rnd := seed.Rand(t, 0)
	routes := filled(fakeRoutes(nodes, perNode), func(*wire.RouteDisk) float64 { return 0.5 + rnd.Float64()/3 })
	routes.Disks[0].Free, routes.Nodes[1].Alive = 1<<40, false
	routes.Disks[1].Free = 0
	source := &countingSource{Source: rand.NewPCG(seed.Get(t), 1)}
	l := &leader{routes: routes, rnd: rand.New(source)}
	choose := func() {
		_, err := l.Choose(Want{Parity: fourPlusTwo, BlockSize: 1 << 20})
		require.NoError(t, err)
	}
	for range nodes * perNode / 4 {
		choose()
	}
	const spans = 1000
	source.n = 0
	l.chooser.steps.Store(0)
	allocations := testing.AllocsPerRun(spans-1, choose)
	return [3]float64{float64(source.n) / spans, float64(l.chooser.steps.Load()) / spans, allocations}
}

// TestChooseCost: a span costs at most twice as much with 40,000 disks as with 144.
func TestChooseCost(t *testing.T) {
	small, large := costOf(t, 12, 12), costOf(t, 1000, 40)
	for k, what := range []string{"random numbers", "steps", "allocations"} {
		t.Logf("%s for a span: %.1f with 144 disks, %.1f with 40,000", what, small[k], large[k])
		if large[k] > 2*small[k] {
			t.Errorf("the %s grow with the cluster", what)
		}
	}
}
