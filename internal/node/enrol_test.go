package node

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/node/datadir"
	"eggsfs/wire"
)

// TestFirstNodeEnrolsFirst: a node that started together with the first one announced its newest protocol to the empty
// cluster. If the first node was of an older release, whichever of the two enrolled later was refused, and exited.
func TestFirstNodeEnrolsFirst(t *testing.T) {
	member := []*wire.NodeFact{{Id: 1}}
	for _, c := range []struct {
		first bool
		facts *wire.Facts
		want  eggs.Kind
	}{
		{true, &wire.Facts{}, eggs.Other},
		{false, &wire.Facts{}, eggs.Unavailable},
		{false, &wire.Facts{Cluster: 42}, eggs.Unavailable},
		{false, &wire.Facts{Cluster: 42, Nodes: member}, eggs.Other},
		{false, &wire.Facts{Cluster: 43, Nodes: member}, eggs.WrongCluster},
	} {
		id := &datadir.Identity{Cluster: eggs.ClusterID(42).String(), First: c.first}
		if err := mayEnrol(id, c.facts); eggs.KindOf(err) != c.want {
			t.Errorf("first %v, facts %v: %v", c.first, c.facts, err)
		}
	}
}
