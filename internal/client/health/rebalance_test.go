package health

import (
	"strings"
	"testing"

	"eggsfs/wire"
)

// TestRebalancingNote: the note has the state of the most active node, and the bytes that all have moved.
func TestRebalancingNote(t *testing.T) {
	node := func(state wire.RebalanceStatus_State) *wire.NodeStatus {
		return &wire.NodeStatus{Rebalance: &wire.RebalanceStatus{
			State: state, Reason: "repair goes first", Moved: 1 << 30, Emptiest: 0.12, Fullest: 0.78,
		}}
	}
	stuck := node(wire.RebalanceStatus_STUCK)
	const moving = "12% to 78% full: the nodes move blocks to the emptiest (2.0 GiB"
	for want, nodes := range map[string][]*wire.NodeStatus{
		"":                         {{}},
		moving:                     {stuck, {}, node(wire.RebalanceStatus_MOVING)},
		"waits; repair goes first": {node(wire.RebalanceStatus_WAITING), stuck},
		"rebalance=on":             {stuck, node(wire.RebalanceStatus_OFF)},
		"no block that can move":   {stuck},
	} {
		e := &diagnosis{Nodes: nodes}
		e.rebalancing()
		if got := strings.Join(e.Notes, "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
