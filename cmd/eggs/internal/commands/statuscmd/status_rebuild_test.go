package statuscmd

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestRebuildEnds: the status counted the blocks of a rebuild, and only the page estimated its end.
func TestRebuildEnds(t *testing.T) {
	now := time.Date(2027, 1, 8, 9, 0, 0, 0, time.Local)
	half := func(blocks uint64, rate float64) *wire.NodeStatus {
		return &wire.NodeStatus{Left: []*wire.LeftOnDisk{
			{Disk: 7, Shards: eggs.Shards / 2, Blocks: blocks, BlocksPerSecond: rate},
		}}
	}
	for _, x := range []struct {
		name  string
		nodes []*wire.NodeStatus
		want  string
	}{
		{"both nodes work", []*wire.NodeStatus{half(600, 1), half(600, 1)}, "; done at about 09:10, in 10 min"},
		{"one has finished", []*wire.NodeStatus{half(600, 1), half(0, 9)}, "; done at about 09:10, in 10 min"},
		{"it hardly moves", []*wire.NodeStatus{half(1<<60, 0.001), half(0, 0)}, "; at this rate it takes months"},
		{"no rate is known", []*wire.NodeStatus{half(600, 0), half(600, 0)}, ""},
		{"shards are not counted", []*wire.NodeStatus{half(600, 1)}, ""},
	} {
		p := &wire.Problem{Code: "disk-leaving", Subject: eggs.DiskID(7).String()}
		addRebuildEnds(&client.ClusterStatus{Nodes: x.nodes, Problems: []*wire.Problem{p}}, now)
		if p.Doing != x.want {
			t.Errorf("%s: %q, want %q", x.name, p.Doing, x.want)
		}
	}
}
