package acceptance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/report"
	"eggsfs/wire"
)

// TestEvidence: a disk passes only with a verified block that it acknowledged shortly before a cut of its own node, and
// a class without one fails the run. Disks that had got no block passed.
func TestEvidence(t *testing.T) {
	const a, b, flash, hdd, idle = 1 << 32, 2 << 32, 1, 2, 3
	st := &client.ClusterStatus{Nodes: []*wire.NodeStatus{
		{Id: a, Disks: []*wire.DiskStatus{{Id: flash, Class: uint32(eggs.ClassFlash)}}},
		{Id: b, Disks: []*wire.DiskStatus{
			{Id: hdd, Class: uint32(eggs.ClassHDD)}, {Id: idle, Class: uint32(eggs.ClassHDD), Path: "/idle\nok"},
		}},
	}}
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for _, c := range []struct {
		name   string
		change func(run *contents, cut *outage, f *result) // of node b, and the file on its hard disk
		state  string                                      // of that disk
		ok     bool
	}{
		{"a block from just before the cut", func(*contents, *outage, *result) {}, report.Passed, true},
		{"no block", func(_ *contents, _ *outage, f *result) { f.blocks = nil }, report.NotTested, false},
		{"an old block", func(_ *contents, _ *outage, f *result) { f.Time = at(90) }, report.NotTested, false},
		{"a later block", func(_ *contents, _ *outage, f *result) { f.Time = at(101) }, report.NotTested, false},
		{"a moved block", func(_ *contents, _ *outage, f *result) { f.blocks[0].id++ }, report.NotTested, false},
		{"no acknowledgement", func(_ *contents, _ *outage, f *result) { f.Unknown = true }, report.NotTested, false},
		{"no verification", func(_ *contents, _ *outage, f *result) { f.state = report.Unverified }, report.NotTested, false},
		{"its node kept running", func(_ *contents, o *outage, _ *result) { o.Restarted = 0 }, report.NotTested, false},
		{"a cut at an unknown time", func(_ *contents, o *outage, _ *result) { o.Unseen = true }, report.NotTested, false},
		{"a cut between two polls", func(_ *contents, o *outage, _ *result) {
			o.Unseen, o.End = true, at(101)
		}, report.Passed, true},
		{"damage outweighs evidence", func(run *contents, _ *outage, _ *result) {
			run.damage = []diskDamage{{Disk: fmt.Sprintf("disk %s (/mnt)", eggs.DiskID(hdd))}}
		}, report.Failed, true}, // the verdict "disks" fails
		{"a run without a cut", func(run *contents, _ *outage, _ *result) { run.outages = nil }, report.NotTested, true},
		{"neither a cut nor a block", func(run *contents, _ *outage, f *result) {
			run.outages, f.blocks = nil, nil
		}, report.NotTested, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			run := &contents{}
			var results []result
			for i, node := range []uint64{a, b} {
				id := uint64(10 * (i + 1))
				run.outages = append(run.outages, outage{Subject: nodeSubject(node), Begin: at(100), End: at(400), Restarted: 1})
				results = append(results, result{
					Time: at(99), Blocks: []uint64{id}, state: report.Intact, blocks: []block{{id, st.Nodes[i].Disks[0].Id}},
				})
			}
			c.change(run, &run.outages[1], &results[1])
			disks := run.disks(st, results)
			v := run.judgeEvidence(disks)
			if disks[1].State != c.state || disks[2].State != report.NotTested || v.OK != c.ok {
				t.Errorf("the disks are %+v, and the verdict %+v", disks, v)
			}
			if strings.Contains(v.Text, "class hdd") == c.ok || strings.Contains(v.Text, "class flash") {
				t.Errorf("the verdict says: %s", v.Text)
			}
			if named := strings.Join(v.Excerpt, " "); strings.Contains(named, "\n") ||
				strings.Contains(named, "/idle") != (run.outages != nil) {
				t.Errorf("the verdict names %q", v.Excerpt)
			}
		})
	}
	run := &contents{outages: []outage{{Subject: nodeSubject(a), Begin: at(100), Restarted: 1}}}
	good := result{Time: at(95), Blocks: []uint64{10}, state: report.Intact, blocks: []block{{10, flash}}}
	for _, unchecked := range []result{{state: report.Lost, absent: true}, {state: report.Unverified}} {
		if d := run.disks(st, []result{good, unchecked})[0]; d.State != report.NotTested || d.Evidence != 1 {
			t.Errorf("beside the file %+v, the disk is %+v", unchecked, d)
		}
	}
	if v := (&contents{}).judgeEvidence(nil); v.OK {
		t.Errorf("without a list of disks, the verdict is %+v", v)
	}
}
