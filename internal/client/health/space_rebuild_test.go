package health

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestSpaceToRebuild has the fill levels of the guide, from which the status warns.
func TestSpaceToRebuild(t *testing.T) {
	const never = 100
	for _, c := range []struct{ nodes, disks, headroom, from uint64 }{
		{3, 4, 100, 77},
		{4, 3, 100, 68},
		{6, 2, 100, 76},
		{12, 1, 100, 83},
		{3, 2, 100, never},
		{2, 6, 100, never},
		{3, 4, 1, never},
	} {
		for fill := range uint64(never) {
			e := &diagnosis{served: map[uint64]*wire.DiskStatus{}, facts: &wire.Facts{
				Nodes: []*wire.NodeFact{{Id: 1}}, Disks: []*wire.DiskFact{{Id: 1, Node: 1}},
			}}
			e.RootSpans = eggs.SpanPolicy{{Parity: eggs.Parity{D: 4, P: 2}}}
			for i := range c.nodes * c.disks {
				e.served[i] = &wire.DiskStatus{Node: i % c.nodes, Capacity: 1000, Free: 1000 - 10*fill, Headroom: c.headroom}
			}
			if _, short := e.lacksSpaceToRebuild(0); short != (fill >= c.from) {
				t.Errorf("%+v: at %d %% it warns: %t", c, fill, short)
			}
		}
	}
}
