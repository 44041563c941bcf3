package safety

import (
	"strings"
	"testing"

	"eggsfs/wire"
)

// TestRemovalWarning: the removal of the node that held the protocol ended a trial without a word.
func TestRemovalWarning(t *testing.T) {
	for _, x := range []struct {
		name         string
		node, second *wire.NodeFact
		warns        bool
	}{
		{"it alone holds", &wire.NodeFact{Protocol: 29}, &wire.NodeFact{Protocol: 30}, true},
		{"another holds too", &wire.NodeFact{Protocol: 29}, &wire.NodeFact{Protocol: 29}, false},
		{"only another holds", &wire.NodeFact{Protocol: 30}, &wire.NodeFact{Protocol: 29}, false},
		{"the other is lost", &wire.NodeFact{Protocol: 29}, &wire.NodeFact{Protocol: 29, Lost: true}, true},
		{"the other is removed", &wire.NodeFact{Protocol: 29}, &wire.NodeFact{Protocol: 29, Removed: true}, true},
	} {
		x.node.Id, x.second.Id = 1, 2
		facts := &wire.Facts{Protocol: 29, Nodes: []*wire.NodeFact{x.node, x.second, {Id: 3, Protocol: 30}}}
		got := RemovalWarning(facts, 1)
		if (got != "") != x.warns || x.warns && !strings.Contains(got, "from protocol 29 to 30") {
			t.Errorf("%s: %q", x.name, got)
		}
	}
}
