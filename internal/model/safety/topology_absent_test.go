package safety

import (
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestAbsentDisks: dead disks make files lost without a command, so that a mirror fetches them again. Those of a node
// that is switched off only make them unavailable.
func TestAbsentDisks(t *testing.T) {
	facts := &wire.Facts{Disks: []*wire.DiskFact{
		{Id: 1, Node: 1, Absent: true}, {Id: 2, Node: 2, Absent: true}, {Id: 3, Node: 1}, {Id: 4, Node: 1, Absent: true},
	}}
	got := NewTopology(facts, &wire.Routes{
		Nodes: []*wire.RouteNode{{Id: 1, Alive: true}, {Id: 2}}, Disks: []*wire.RouteDisk{{Id: 4, Node: 1}},
	})
	if !slices.Equal(got.Gone, []eggs.DiskID{1}) || !slices.Equal(got.Down, []eggs.DiskID{2, 3}) {
		t.Errorf("gone: %v, down: %v", got.Gone, got.Down)
	}
}
