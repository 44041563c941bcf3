package safety

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// oneShard leads shard 7, in which files 1 to n have a block on each disk.
type oneShard struct {
	n          uint64
	unassessed int // steps
	topology   Topology
	damaged    bool // file 1
	examined   uint64
}

func (s *oneShard) Topology() Topology { return s.topology }

func (s *oneShard) AssessSpans(context.Context, eggs.ShardID) error {
	s.unassessed--
	return nil
}

func (s *oneShard) CountSafety(id eggs.ShardID, q *wire.CountSafety) *wire.SafetyPage {
	if id != 7 {
		return nil
	}
	page := &wire.SafetyPage{Safety: &wire.Safety{}, End: true, Assess: s.unassessed > 0}
	if q.After == 0 {
		page.Safety.Shards, page.Safety.Incomplete = 1, uint32(min(s.unassessed, 1))
	}
	if len(q.Down) > 0 {
		page.Next = min(q.After+uint64(q.Limit), s.n)
		page.End = page.Next == s.n
		Count(page.Safety, Degraded, page.Next-q.After, page.Next-q.After)
		s.examined += page.Next - q.After
	} else if s.damaged {
		Count(page.Safety, Degraded, 1, 1)
	}
	return page
}

// TestMonitor: a count is exact or says that it is incomplete, and none is kept from another outage.
func TestMonitor(t *testing.T) {
	s := &oneShard{n: 2*pageSpans + 5, unassessed: 3}
	m := NewMonitor(s, slog.New(slog.DiscardHandler))
	expect := func(when string, degraded uint64, incomplete uint32) {
		t.Helper()
		if got := m.Report(); got.Degraded.GetFiles() != degraded || got.Incomplete != incomplete || got.Shards != 1 {
			t.Errorf("%s: %v, want %d degraded and %d incomplete", when, got, degraded, incomplete)
		}
	}
	expect("before spans are classified", 0, 1)
	m.Pass(t.Context())
	expect("after that", 0, 0)
	s.topology.Down = []eggs.DiskID{1}
	expect("a disk went down", quickSpans, 1)
	m.Pass(t.Context())
	expect("after a pass", s.n, 0)
	s.topology.Down = []eggs.DiskID{2}
	expect("another disk is down", quickSpans, 1)
	s.topology.Down = nil
	expect("all are back", 0, 0)
}

// TestRestartIsNotCounted: while one node was down, the monitor read all files with a block on it again and again. Now
// a restart costs a bounded count, and anything that may make files unreadable is counted at once.
func TestRestartIsNotCounted(t *testing.T) {
	for name, then := range map[string]func(*oneShard){
		"the node stays down":    func(*oneShard) { time.Sleep(restartGrace) },
		"a second node is down":  func(s *oneShard) { s.topology.Down = []eggs.DiskID{1, 2, 3} },
		"a block is damaged too": func(s *oneShard) { s.damaged = true },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &oneShard{n: 100 * restartFiles, topology: Topology{
				Nodes: map[eggs.DiskID]eggs.NodeID{1: 10, 2: 10, 3: 20}, Down: []eggs.DiskID{1, 2},
			}}
			m := NewMonitor(s, slog.New(slog.DiscardHandler))
			for range 10 {
				m.Pass(t.Context())
				time.Sleep(monitorEvery)
			}
			if got := m.Report(); s.examined > restartFiles+11*quickSpans || got.Incomplete != 1 {
				t.Errorf("%d files were examined: %v", s.examined, got)
			}
			then(s)
			m.Pass(t.Context())
			if got := m.Report(); got.Degraded.GetFiles() != s.n || got.Incomplete != 0 {
				t.Errorf("%s: %v", name, got)
			}
		})
	}
}

// TestShapeOf: only spans that are narrow or have two blocks in a failure domain have a shape.
func TestShapeOf(t *testing.T) {
	apart := []Place{{Node: 1}, {Node: 2}, {Node: 3, Domain: 7}, {}, {}}
	if s := ShapeOf(2, 0, apart); s != 0 {
		t.Errorf("blocks that are apart have shape %x", s)
	}
	fields := func(s Shape) [5]int { return [5]int{int(s.Class()), s.Want(), s.Blocks(), s.PerDomain(), s.PerNode()} }
	if got := fields(ShapeOf(255, 32, apart)); got != [5]int{255, 32, 5, 1, 1} {
		t.Error(got)
	}
	together := append(apart, Place{Node: 3, Domain: 7}, Place{Node: 4, Domain: 7})
	if got := fields(ShapeOf(0, 0, together)); got != [5]int{0, 0, 7, 3, 2} {
		t.Error(got)
	}
}

func TestNewTopology(t *testing.T) {
	facts := &wire.Facts{Disks: []*wire.DiskFact{
		{Id: 1, Node: 10},
		{Id: 2, Node: 10},                // its node does not serve it
		{Id: 3, Node: 20},                // its node is down
		{Id: 4, Node: 10, Retired: true}, // served again
		{Id: 5, Node: 20, Retired: true},
	}}
	routes := &wire.Routes{
		Nodes: []*wire.RouteNode{{Id: 10, Alive: true}, {Id: 20}},
		Disks: []*wire.RouteDisk{{Id: 1, Node: 10}, {Id: 3, Node: 20}, {Id: 4, Node: 10}, {Id: 6, Node: 10}},
	}
	routes.SetDefaults(facts.MemberDisks())
	got := NewTopology(facts, routes)
	if !slices.Equal(got.Down, []eggs.DiskID{2, 3}) || !slices.Equal(got.Gone, []eggs.DiskID{5}) ||
		got.Nodes[2] != 10 || got.Nodes[6] != 10 || got.Parity != 1 {
		t.Errorf("%+v", got)
	}
}
