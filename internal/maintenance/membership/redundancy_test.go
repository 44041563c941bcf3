package membership

import (
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestMissingRedundancy: all nodes were ready after one had returned with empty volumes, so Kubernetes replaced the
// next one, and the majority was lost.
func TestMissingRedundancy(t *testing.T) {
	replace := func(v *View) {
		v.Facts.Nodes = append(v.Facts.Nodes, &wire.NodeFact{Id: 4})
		v.status.Nodes[2] = &wire.NodeStatus{Id: 4, Ready: true}
	}
	one := &wire.Tally{Files: 1}
	for _, x := range []struct {
		name, want string
		change     func(*View)
	}{
		{"healthy", "", func(*View) {}},
		{"a node has returned as another", "eggs node remove --lost", replace},
		{"the only node that holds the protocol is silent", "switches the cluster", func(v *View) {
			v.Facts.Protocol = 29
			v.Facts.Nodes = []*wire.NodeFact{{Id: 1, Protocol: 30}, {Id: 2, Protocol: 30}, {Id: 4, Protocol: 29}}
		}},
		{"a lost node is still a voter", "no majority", func(v *View) {
			replace(v)
			v.Facts.Nodes[2].Lost = true
		}},
		{"a removed node is silent", "", func(v *View) {
			v.Facts.Nodes = append(v.Facts.Nodes, &wire.NodeFact{Id: 4, Removed: true})
		}},
		{"a node catches up", "no majority", func(v *View) { v.status.Nodes[1].Ready = false }},
		{"a file awaits repair", "1 file would not survive", func(v *View) { v.status.Safety.AtRisk = one }},
		{"a file is lost already", "", func(v *View) { v.status.Safety.AtRisk, v.status.Safety.Lost = one, one }},
		{"a shard has not reported", "not counted", func(v *View) { v.status.Safety.Shards-- }},
		{"a disk has just returned", "being checked", func(v *View) {
			v.status.Nodes[1].Disks = []*wire.DiskStatus{{Scrub: &wire.ScrubStatus{Checking: true}}}
		}},
		{"a shard is counting", "not counted", func(v *View) { v.status.Safety.Incomplete = 1 }},
		{"a block may be bad", "not verified", func(v *View) { v.status.Safety.Reported = 1 }},
		{"one node has all free space", "writes would fail", func(v *View) {
			v.status.Routes.Disks = v.status.Routes.Disks[:2]
		}},
		{"two nodes have nothing to wait for", "", func(v *View) {
			v.Facts.Nodes, v.status.Nodes = v.Facts.Nodes[:2], v.status.Nodes[:2]
		}},
	} {
		v := threeNodes()
		v.Facts.Nodes = []*wire.NodeFact{{Id: 1}, {Id: 2}, {Id: 3}}
		v.status.Safety = &wire.Safety{Shards: eggs.Shards}
		x.change(v)
		v.responding = FromStatus(nil, v.status).responding
		got := v.missingRedundancy(func() (eggs.Policies, error) {
			return eggs.Policies{Span: eggs.SpanPolicy{{Parity: eggs.Parity{D: 1, P: 1}}}}, nil
		})
		if (got == "") != (x.want == "") || !strings.Contains(got, x.want) {
			t.Errorf("%s: %q, want %q", x.name, got, x.want)
		}
	}
}
