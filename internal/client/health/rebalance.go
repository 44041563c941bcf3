package health

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"eggsfs/wire"
)

// activity orders the states of rebalancing. The cluster is in the highest that a node reports.
var activity = map[wire.RebalanceStatus_State]int{
	wire.RebalanceStatus_STUCK: 1, wire.RebalanceStatus_WAITING: 2, wire.RebalanceStatus_MOVING: 3,
	wire.RebalanceStatus_OFF: 4,
}

// rebalancing notes that disks are unevenly full, and what the nodes do about it. That is no problem: no file is less
// safe for it.
func (e *diagnosis) rebalancing() {
	var r *wire.RebalanceStatus
	moved := uint64(0)
	for _, n := range e.Nodes {
		moved += n.Rebalance.GetMoved()
		if n.Rebalance != nil && (r == nil || activity[n.Rebalance.State] > activity[r.State]) {
			r = n.Rebalance
		}
	}
	if r == nil {
		return
	}
	doing := fmt.Sprintf("the nodes move blocks to the emptiest (%s since they started)", humanize.IBytes(moved))
	switch r.State {
	case wire.RebalanceStatus_OFF:
		doing = "rebalancing is off; 'eggs cluster set rebalance=on' starts it"
	case wire.RebalanceStatus_WAITING:
		doing = "rebalancing waits; " + r.Reason
	case wire.RebalanceStatus_STUCK:
		doing = "the nodes found no block that can move without making its file less safe; other data may fill disks"
	}
	e.Notes = append(e.Notes, fmt.Sprintf("disks are %.0f%% to %.0f%% full: %s", 100*r.Emptiest, 100*r.Fullest, doing))
}
