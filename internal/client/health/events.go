package health

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// Events merges the events of nodes, oldest first.
func Events(nodes []*wire.NodeStatus) (all []display.Event) {
	for _, n := range nodes {
		for _, e := range n.Events {
			at, node := eggs.Time(e.Time), eggs.NodeID(n.Id)
			all = append(all, display.Event{Time: at, Node: node, Level: e.Level, Text: e.Text})
		}
	}
	slices.SortStableFunc(all, func(a, b display.Event) int { return cmp.Compare(a.Time, b.Time) })
	return all
}
