package safety

import (
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestAbsentDisks: an unplugged enclosure made files lost after retire-after. A synced output then got no name, and
// `undelete --lost` replaced intact files. A new disk at an absent one's path made its files lost, too.
func TestAbsentDisks(t *testing.T) {
	facts := &wire.Facts{Disks: []*wire.DiskFact{
		{Id: 1, Node: 1, Absent: true},
		{Id: 2, Node: 2, Absent: true},
		{Id: 3, Node: 1},
		{Id: 4, Node: 1, Absent: true},
		{Id: 5, Node: 1, Absent: true, Replaced: true},
		{Id: 6, Node: 1, Retired: true},
	}}
	got := NewTopology(facts, &wire.Routes{
		Nodes: []*wire.RouteNode{{Id: 1, Alive: true}, {Id: 2}}, Disks: []*wire.RouteDisk{{Id: 4, Node: 1}},
	})
	if !slices.Equal(got.Gone, []eggs.DiskID{6}) || !slices.Equal(got.Down, []eggs.DiskID{1, 2, 3, 5}) {
		t.Errorf("gone: %v, down: %v", got.Gone, got.Down)
	}
	if !got.Leaving[5] {
		t.Error("the replaced disk is not leaving")
	}
}
