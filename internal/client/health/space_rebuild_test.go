package health

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestSpaceToRebuild has the fill levels of the guide, from which the status warns.
func TestSpaceToRebuild(t *testing.T) {
	const never = 100
	away := func(e *diagnosis) { delete(e.served, 1) }
	simulated := func(e *diagnosis) { e.served[1].Device = "" }
	draining := func(e *diagnosis) { e.facts.Disks[1].Draining = true }
	for _, c := range []struct {
		nodes, disks, from uint64
		change             func(*diagnosis)
	}{
		{3, 4, 77, nil},
		{4, 3, 68, nil},
		{6, 2, 76, nil},
		{12, 1, 83, nil},
		{3, 2, never, nil},
		{2, 6, never, nil},
		{6, 2, never, away},
		{3, 4, never, simulated},
		{6, 2, 74, draining},
	} {
		for fill := range uint64(never) {
			e := &diagnosis{served: map[uint64]*wire.DiskStatus{}, facts: &wire.Facts{}}
			e.RootSpans = eggs.SpanPolicy{{Parity: eggs.Parity{D: 4, P: 2}}}
			for i := range c.nodes * c.disks {
				e.facts.Nodes = append(e.facts.Nodes, &wire.NodeFact{Id: i})
				e.facts.Disks = append(e.facts.Disks, &wire.DiskFact{Id: i, Node: i % c.nodes})
				e.served[i] = &wire.DiskStatus{Node: i % c.nodes, Capacity: 1000, Free: 1000 - 10*fill, Headroom: 100, Device: "d"}
			}
			if c.change != nil {
				c.change(e)
			}
			_, left, ok := e.spaceToRebuild(ClassSpace{Capacity: 1000 * c.nodes * c.disks})
			if short := ok && left <= 0; short != (fill >= c.from) {
				t.Errorf("%+v: at %d %% it warns: %t", c, fill, short)
			}
		}
	}
}
