package admincmd

import (
	"testing"

	"eggsfs/wire"
)

// TestLossesAreFinal: the blocks that a restored cluster misses may have moved to any disk that is away.
func TestLossesAreFinal(t *testing.T) {
	routes := &wire.Routes{
		Nodes: []*wire.RouteNode{{Id: 1, Alive: true}, {Id: 2}}, Disks: []*wire.RouteDisk{{Id: 7, Node: 1}},
	}
	for _, x := range []struct {
		name        string
		disk        *wire.DiskFact
		retireAfter int64
		final       bool
	}{
		{"all disks are served", &wire.DiskFact{Id: 7, Node: 1}, 0, true},
		{"the restore is not confirmed", &wire.DiskFact{Id: 7, Node: 1}, -2, false},
		{"a node is down", &wire.DiskFact{Id: 8, Node: 2}, 0, false},
		{"a disk is unplugged", &wire.DiskFact{Id: 8, Node: 1, Absent: true}, 0, false},
		{"a new disk has its path", &wire.DiskFact{Id: 8, Node: 1, Absent: true, Replaced: true}, 0, false},
		{"a disk is given up", &wire.DiskFact{Id: 8, Node: 1, Retired: true}, 0, true},
	} {
		err := checkLossesFinal(&wire.Facts{Disks: []*wire.DiskFact{x.disk}, RetireAfterNs: x.retireAfter}, routes)
		if (err == nil) != x.final {
			t.Errorf("%s: %v", x.name, err)
		}
	}
}
