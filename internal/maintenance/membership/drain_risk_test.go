package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// viewOf has nodes with four disks each. A pair is the size of a node's disks and their used part, in GiB.
func viewOf(nodes ...[2]uint64) *View {
	st := &client.ClusterStatus{
		Routes: &wire.Routes{}, Spans: eggs.SpanPolicy{{MaxSize: 32 << 20, Parity: eggs.Parity{D: 4, P: 2}}},
	}
	facts := &wire.Facts{Version: 1}
	for i, x := range nodes {
		n := &wire.NodeStatus{Id: uint64(i+1) << 32, Address: fmt.Sprint("host:", i+1), Facts: facts}
		facts.Nodes = append(facts.Nodes, &wire.NodeFact{Id: n.Id})
		st.Routes.Nodes = append(st.Routes.Nodes, &wire.RouteNode{Id: n.Id, Address: n.Address, Alive: true})
		for id := n.Id; id < n.Id+4; id++ {
			facts.Disks = append(facts.Disks, &wire.DiskFact{Id: id, Node: n.Id})
			n.Disks = append(n.Disks, &wire.DiskStatus{Id: id, Node: n.Id, Blocks: x[1], Device: fmt.Sprint(id)})
			st.Routes.Disks = append(st.Routes.Disks, &wire.RouteDisk{
				Id: id, Node: n.Id, Domain: n.Address, Writable: true,
				Capacity: x[0] << 30, Free: (x[0] - x[1]) << 30,
			})
		}
		st.Nodes = append(st.Nodes, n)
	}
	return FromStatus(nil, st)
}

// TestDrainRisk: after a large node had joined, the drain of an old one succeeded, and put a third of the files at risk.
func TestDrainRisk(t *testing.T) {
	type node = [2]uint64
	grown := []node{{100, 70}, {100, 70}, {100, 70}, {300, 100}}
	const addToOld = "add disks to node 00000002 at host:2 and node 00000003 at host:3,"
	for _, row := range []struct {
		what   string
		nodes  []node
		change func(*View)
		want   string
	}{
		{"the old nodes are too small", grown, nil, "hold 1.2 TiB, and those that stay can hold only 1.1 TiB"},
		{"they are named", grown, nil, addToOld},
		{"they have just enough", []node{{100, 70}, {100, 70}, {100, 70}, {300, 59}}, nil, ""},
		{"the node is empty", []node{{100, 0}, {100, 95}, {100, 95}, {300, 300}}, nil, ""},
		{"two nodes stay", []node{{100, 70}, {100, 70}, {100, 70}}, nil, ""},
		{"five equal nodes", []node{{100, 80}, {100, 80}, {100, 80}, {100, 80}, {100, 80}}, nil, "to any node"},
		{"another node drains too", []node{{100, 60}, {100, 60}, {100, 60}, {100, 60}, {100, 60}}, func(v *View) {
			v.Facts.Nodes[4].Draining = true
		}, "to each node"},
		{"a disk is closed", []node{{100, 60}, {100, 60}, {100, 60}, {300, 80}}, func(v *View) {
			v.status.Routes.Disks[4].Writable = false
		}, "at host:2"},
		{"the policy is never safe", grown, func(v *View) { v.status.Spans[0].Parity = eggs.Parity{D: 6, P: 1} }, ""},
		{"the policy needs four nodes", grown, func(v *View) {
			v.status.Spans[0].Parity = eggs.Parity{D: 6, P: 2}
		}, "too few for files of 6+2; add a node"},
		{"machines have devices of one name", grown, func(v *View) {
			for _, d := range v.served {
				d.Device, v.responding[d.Node].Address = "sda", fmt.Sprint(d.Node, ":1")
			}
		}, addToOld},
		{"all share a device", grown, func(v *View) {
			for _, d := range v.served {
				d.Device = "sda"
			}
		}, ""},
	} {
		v := viewOf(row.nodes...)
		if row.change != nil {
			row.change(v)
		}
		if got := v.drainRisk(v.DisksOf(1<<32), nil); (got == "") != (row.want == "") || !strings.Contains(got, row.want) {
			t.Errorf("%s: %q, want %q", row.what, got, row.want)
		}
	}
}

// TestDrainRiskOfStoredLayouts: a directory with a wider policy than the root's was put at risk without a word.
func TestDrainRiskOfStoredLayouts(t *testing.T) {
	node := [2]uint64{100, 10}
	v := viewOf(node, node, node, node)
	for k, isRefused := range map[eggs.Parity]bool{{D: 6, P: 2}: true, {D: 1, P: 2}: false, {D: 10, P: 2}: false} {
		if got := v.drainRisk(v.DisksOf(1<<32), []eggs.Parity{k}); strings.Contains(got, k.String()) != isRefused {
			t.Errorf("files of %s: %q", k, got)
		}
	}
}

// TestDrainIsRefused: only a drain that has not begun is. The view is stale, so the others end at the coordinator.
func TestDrainIsRefused(t *testing.T) {
	for _, row := range []struct {
		accepts, isDraining bool
		want                Reason
	}{{false, false, PutsFilesAtRisk}, {true, false, NoCoordinator}, {false, true, NoCoordinator}} {
		v := viewOf([2]uint64{100, 70}, [2]uint64{100, 70}, [2]uint64{100, 70}, [2]uint64{300, 100})
		v.Stale, v.Facts.Nodes[0].Draining = true, row.isDraining
		if err := v.DrainNode(t.Context(), v.Facts.Nodes[0], row.accepts); reasonOf(err) != row.want {
			t.Errorf("%+v: %v", row, err)
		}
	}
}

// TestDomainWarning: the drain of a third rack's last node said nothing.
func TestDomainWarning(t *testing.T) {
	const files, metadata = "files will not survive", "the metadata will not survive"
	for _, row := range []struct {
		what   string
		racks  string // a letter for each node; the first one is drained
		change func(*wire.Facts)
		want   string
	}{
		{"the last of a third rack", "abbcc", nil, files},
		{"its rack has another", "aabc", nil, ""},
		{"that one drains too", "aabc", func(f *wire.Facts) { f.Nodes[1].Draining = true }, files},
		{"that one has no disks", "aabc", func(f *wire.Facts) { f.Disks = slices.Delete(f.Disks, 4, 8) }, files},
		{"three racks stay", "abcd", nil, ""},
		{"the fourth was removed", "abcd", func(f *wire.Facts) { f.Nodes[3].Removed = true }, files},
		{"there were only two", "abbb", nil, ""},
		{"the third rack has only replicas", "abbcc", func(f *wire.Facts) { f.Disks = f.Disks[4:] }, metadata},
	} {
		v := viewOf(make([][2]uint64, len(row.racks))...)
		for i, n := range v.Facts.Nodes {
			n.Domain, n.Roles = row.racks[i:i+1], metaRole
		}
		if row.change != nil {
			row.change(v.Facts)
		}
		if got := v.DomainWarning(v.Facts.Nodes[0]); (got == "") != (row.want == "") || !strings.HasPrefix(got, row.want) {
			t.Errorf("%s: %q, want %q", row.what, got, row.want)
		}
	}
}
