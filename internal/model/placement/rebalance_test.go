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

const modelBlock = 8 << 20

// model is a cluster of made-up disks that only count their blocks. A disk's id is its index.
type model struct {
	t       *testing.T
	rnd     *rand.Rand
	width   int
	disks   []modelDisk
	nodes   uint64
	blocks  []int32 // the disks of each span, one span after the other
	chooser Chooser
	plan    *Rebalancing
	moves   int
}

type modelDisk struct {
	node            uint64
	domain          string
	capacity, other int     // in blocks; other is data that is not the cluster's
	blocks          []int32 // indexes of model.blocks
	failed          bool
	born            int     // day
	got, share      float64 // blocks that the Chooser gave it, and its share of them by capacity
}

func (d *modelDisk) fill() float64 { return float64(d.other+len(d.blocks)) / float64(d.capacity) }

func newModel(t *testing.T, width int) *model {
	return &model{t: t, rnd: seed.Rand(t, 0), width: width}
}

// addNode adds a node with disks of these capacities. Without a rack it is a failure domain of its own.
func (m *model) addNode(rack string, capacities ...int) {
	if m.nodes++; rack == "" {
		rack = fmt.Sprint("node", m.nodes)
	}
	for _, c := range capacities {
		m.disks = append(m.disks, modelDisk{node: m.nodes, domain: rack, capacity: c})
	}
}

func (m *model) routes() *wire.Routes {
	r := &wire.Routes{Disks: make([]*wire.RouteDisk, 0, len(m.disks))}
	for n := range m.nodes {
		r.Nodes = append(r.Nodes, &wire.RouteNode{Id: n + 1, Alive: true})
	}
	for id := range m.disks {
		if d := &m.disks[id]; !d.failed {
			r.Disks = append(r.Disks, &wire.RouteDisk{
				Id: uint64(id), Node: d.node, Domain: d.domain, Writable: true, Capacity: uint64(d.capacity) * modelBlock,
				Free: uint64(max(0, d.capacity-d.other-len(d.blocks))) * modelBlock,
			})
		}
	}
	return r
}

// span returns the span of a block, and the block's index in it.
func (m *model) span(block int32) (Span, int) {
	at := int(block) % m.width
	s := Span{BlockSize: modelBlock, Disks: make([]eggs.DiskID, m.width)}
	for k := range s.Disks {
		s.Disks[k] = eggs.DiskID(m.blocks[int(block)-at+k])
	}
	return s, at
}

func (m *model) put(block int32, to eggs.DiskID) {
	m.blocks[block], m.disks[to].blocks = int32(to), append(m.disks[to].blocks, block)
}

// write places spans by one map.
func (m *model) write(routes *wire.Routes, spans int) {
	for range spans {
		disks, err := m.chooser.Choose(routes, Want{Parity: eggs.Parity{D: uint8(m.width)}, BlockSize: modelBlock}, m.rnd)
		require.NoError(m.t, err)
		for _, d := range disks {
			m.blocks = append(m.blocks, 0)
			m.put(int32(len(m.blocks)-1), d)
			m.disks[d].got++
		}
	}
}

// rebalance moves blocks by one map, at most perDisk from and to each disk, and returns how many.
func (m *model) rebalance(routes *wire.Routes, perDisk int) (moved int) {
	in := RebalanceInput{Previous: m.plan, Width: m.width}
	for id := range m.disks {
		if d := &m.disks[id]; d.other > 0 && len(d.blocks) == 0 {
			in.Fixed = append(in.Fixed, eggs.DiskID(id))
		}
	}
	table, received := m.chooser.Table(routes), map[eggs.DiskID]int{}
	m.plan = table.Rebalance(in)
	refused := 0 // in a row, because the destinations are busy
	for _, source := range m.plan.Sources() {
		d := &m.disks[source.Disk]
		left := min(perDisk, int((source.Excess+modelBlock-1)/modelBlock))
		for tries := 4 * left; tries > 0 && left > 0 && len(d.blocks) > 0 && refused < 200; tries-- {
			k := m.rnd.IntN(len(d.blocks))
			s, at := m.span(d.blocks[k])
			to, ok := m.plan.Destination(s, at, m.rnd)
			if !ok {
				continue
			}
			if received[to] >= perDisk {
				refused++
				continue
			}
			m.checkMove(routes, s, at, to)
			m.put(d.blocks[k], to)
			d.blocks = slices.Delete(d.blocks, k, k+1)
			received[to]++
			left, moved, refused = left-1, moved+1, 0
		}
	}
	m.moves += moved
	return moved
}

// checkMove fails unless the leader accepts a move, and it leaves the span spread as well as before. Of many moves it
// checks a sample.
func (m *model) checkMove(routes *wire.Routes, s Span, at int, to eggs.DiskID) {
	if m.moves > 1000 && m.rnd.IntN(100) > 0 {
		return
	}
	table, others := m.chooser.Table(routes), slices.Concat(s.Disks[:at], s.Disks[at+1:])
	_, err := m.chooser.Choose(routes, Want{
		Parity: eggs.Parity{D: 1}, BlockSize: modelBlock, Apart: others, Disks: []eggs.DiskID{to},
	}, m.rnd)
	require.NoError(m.t, err)
	if !mostOf(table, append(others, to)).within(mostOf(table, s.Disks)) {
		m.t.Fatalf("block %d of %v moves to %v", at, s.Disks, to)
	}
}

// settle rebalances until no disk is a source.
func (m *model) settle() {
	m.t.Helper()
	m.rebalanceUntil(func() bool { return len(m.plan.Sources()) == 0 })
}

// nothingCanMove reports whether no block of any source has a destination.
func (m *model) nothingCanMove() bool {
	for _, source := range m.plan.Sources() {
		for _, block := range m.disks[source.Disk].blocks {
			s, at := m.span(block)
			if _, ok := m.plan.Destination(s, at, m.rnd); ok {
				return false
			}
		}
	}
	return true
}

// rebalanceUntil rebalances until a pass moves nothing and done is true.
func (m *model) rebalanceUntil(done func() bool) {
	m.t.Helper()
	for range 200 {
		if m.rebalance(m.routes(), 5) == 0 && done() {
			return
		}
	}
	m.t.Fatalf("it does not end: %+v", m.plan.Sources())
}

// wantEven fails unless the fills of the disks from lo to hi are within 5 % of each other.
func (m *model) wantEven(lo, hi int) {
	m.t.Helper()
	least, most := math.Inf(1), 0.0
	for _, d := range m.disks[lo:hi] {
		least, most = min(least, d.fill()), max(most, d.fill())
	}
	if most-least > 0.05 {
		m.t.Errorf("disks %d to %d are from %.3f to %.3f full", lo, hi, least, most)
	}
}

// TestRebalanceFillsNewDisks: a new disk or node gets its share of the old blocks, whatever its size, with hardly more
// moves than that takes. One disk among many makes no other one too full, and must be filled all the same.
func TestRebalanceFillsNewDisks(t *testing.T) {
	for _, added := range [][]int{{400}, {800, 200, 400}} {
		m := newModel(t, 6)
		for range 12 {
			m.addNode("", 400, 400, 800)
		}
		m.write(m.routes(), 1900)
		if m.settle(); m.moves > 0 {
			t.Errorf("%d moves in a cluster that was filled evenly", m.moves)
		}
		m.addNode("", added...)
		m.settle()
		m.wantEven(0, len(m.disks))
		held := 0
		for _, d := range m.disks[36:] {
			held += len(d.blocks)
		}
		if m.moves > held+held/10 {
			t.Errorf("%d moves for %d blocks", m.moves, held)
		}
	}
}

// TestRebalanceFillsWhatSpreadingDoesNot: a node that gets one block of every new span gets its share of the old ones
// too, if these are not crowded without it.
func TestRebalanceFillsWhatSpreadingDoesNot(t *testing.T) {
	for rack, added := range map[string][]int{"a": {400, 400}, "d": {400}} {
		m := newModel(t, 6)
		for _, rack := range []string{"a", "b", "c"} {
			m.addNode(rack, 400, 400)
		}
		m.write(m.routes(), 300)
		m.addNode(rack, added...)
		m.settle()
		for _, d := range m.disks[6:] {
			if fill := d.fill(); math.Abs(fill-m.disks[0].fill()) > 0.05 {
				t.Errorf("rack %s: a new disk is %.2f full, an old one %.2f", rack, fill, m.disks[0].fill())
			}
		}
	}
}

// TestRebalanceUnequalNodes: three nodes hold a third of each span, so the small one stays fuller, and only the disks
// of one node are evened out. A fourth node takes blocks up to a third.
func TestRebalanceUnequalNodes(t *testing.T) {
	m := newModel(t, 6)
	m.addNode("", 400, 400, 400)
	m.addNode("", 800, 800, 800)
	m.addNode("", 1600, 1600, 1600)
	m.disks[3].other, m.disks[4].other, m.disks[5].other = 200, 200, 200
	m.write(m.routes(), 500)
	if m.settle(); m.moves > 0 {
		t.Errorf("%d moves", m.moves)
	}
	m.disks = append(m.disks, modelDisk{node: 3, domain: "node3", capacity: 1600})
	if m.rebalance(m.routes(), 1); len(m.plan.Sources()) != 3 {
		t.Errorf("sources for a new disk of node 3: %v", m.plan.Sources())
	}
	m.settle()
	m.wantEven(6, 10)
	m.disks[3].other, m.disks[4].other, m.disks[5].other = 0, 0, 0
	m.addNode("", 8000, 8000, 8000)
	m.rebalanceUntil(m.nothingCanMove) // a source may be left with spans that have two blocks on the new node
	for i, d := range m.disks[:3] {
		if fill := d.fill(); fill > 0.5 {
			t.Errorf("disk %d of the small node is still %.2f full", i, fill)
		}
	}
}

// TestRebalanceOtherData: a disk that other data fills gives its blocks away, and is then left alone.
func TestRebalanceOtherData(t *testing.T) {
	m := newModel(t, 3)
	for range 8 {
		m.addNode("", 400, 400)
	}
	m.write(m.routes(), 400)
	m.disks[0].other = 300
	m.settle()
	m.wantEven(1, len(m.disks))
	if n := len(m.disks[0].blocks); n > 0 {
		t.Errorf("it still has %d blocks", n)
	}
}

// TestRebalanceLeavesAlone: differences that no move can or should change make no disk a source.
func TestRebalanceLeavesAlone(t *testing.T) {
	byNode := func(d *wire.RouteDisk) float64 { return float64(d.Node) / 4 }
	unequal := filled(fakeRoutes(5, 4), halfFull)
	unequal.Disks = unequal.Disks[3:]
	closed, dead := filled(fakeRoutes(8, 2), halfFull), filled(fakeRoutes(8, 2), halfFull)
	closed.Disks[0].Free, closed.Disks[0].Writable = 1<<40, false
	dead.Disks[0].Free, dead.Nodes[0].Alive = 1<<40, false
	for name, routes := range map[string]*wire.Routes{
		"no disks":                 {},
		"a file system each":       filled(fakeRoutes(3, 10), byNode),
		"one file system for all":  unequal,
		"a draining disk":          closed,
		"a dead node":              dead,
		"a block on each disk":     filled(fakeRoutes(2, 3), func(d *wire.RouteDisk) float64 { return float64(d.Id%100) / 4 }),
		"flash is fuller than hdd": filled(withFlash(fakeRoutes(8, 4), 8), func(d *wire.RouteDisk) float64 { return float64(d.Class) / 3 }),
	} {
		if sources := NewTable(routes).Rebalance(RebalanceInput{}).Sources(); len(sources) > 0 {
			t.Errorf("%s: %v", name, sources)
		}
	}
}

// TestRebalanceHysteresis: a difference that does not start rebalancing does not stop it either.
func TestRebalanceHysteresis(t *testing.T) {
	var r *Rebalancing
	for _, step := range []struct {
		off    float64
		source bool
	}{{0.02, false}, {0.04, true}, {0.02, true}, {0.005, false}, {0.02, false}} {
		routes := filled(fakeRoutes(12, 4), halfFull)
		routes.Disks[0].Free -= uint64(step.off * (1 << 40))
		r = NewTable(routes).Rebalance(RebalanceInput{Previous: r})
		if sources := r.Sources(); len(sources) > 1 || (len(sources) == 1) != step.source {
			t.Fatalf("%+v: %v", step, sources)
		}
	}
}
