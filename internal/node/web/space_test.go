package web

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/metrics"
	"eggsfs/wire"
)

// historyOf samples a disk each minute until noon. at returns its used space and capacity in MiB.
func historyOf(minutes uint64, at func(minute uint64) (used, capacity uint64)) []spaceSample {
	var h spaceHistory
	for m := range minutes + 1 {
		used, capacity := at(m)
		h.record(noon.Add(-time.Duration(minutes-m)*time.Minute), &wire.Routes{
			Nodes: []*wire.RouteNode{{Id: 1, Alive: true}},
			Disks: []*wire.RouteDisk{{Id: 1, Node: 1, Capacity: capacity << 20, Free: (capacity - used) << 20}},
		}, nil)
	}
	return h.of(0)
}

// TestForecast: it follows the net growth, so neither data that is freed again nor a change of the disks counts.
func TestForecast(t *testing.T) {
	const size = 1 << 20
	steady := func(m uint64) (uint64, uint64) { return m, size }
	for _, c := range []struct {
		name    string
		minutes uint64
		at      func(uint64) (uint64, uint64)
		want    []string
	}{
		{"too early", 4, steady, []string{"A forecast appears"}},
		{"steady", 3000, steady, []string{"Full in 10 h 0 min (22:00) at the rate of the last 24 h: 60 MiB an hour."}},
		{"written and freed", 60, func(m uint64) (uint64, uint64) { return m % 2 * 1000, size }, []string{"not grown"}},
		{"resized", 60, func(m uint64) (uint64, uint64) { return 0, size / (1 + m/30) }, []string{"not grown"}},
		{
			"a runaway job", 1440, func(m uint64) (uint64, uint64) { return 24 * (max(m, 1380) - 1380), size },
			[]string{"last 24 h: 60 MiB", "Full in 25 min (12:25) at the rate of the last 1 h"},
		},
	} {
		if got := forecasts(historyOf(c.minutes, c.at), 600<<20+100, noon); !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	if got := (trend{time.Hour, 1e-3}).forecast(1<<60, noon); !strings.Contains(got, "for years") {
		t.Errorf("hardly any growth: %q", got)
	}
}

// TestSpaceChart: it shows a week at most, in a bounded number of points, and continues the line.
func TestSpaceChart(t *testing.T) {
	const week = 7 * 24 * 60
	samples := historyOf(2*week, func(m uint64) (uint64, uint64) { return m, 4 * week })
	var p classPanel
	p.drawHistory(samples, samples[len(samples)-1])
	if !strings.HasPrefix(p.Past, "M0,25.0L") || strings.Count(p.Past, "L") > spaceHalf || p.Future != "M150,50.0l150,25.0" {
		t.Errorf("past %s, future %s", p.Past, p.Future)
	}
	p.drawDisks(append(make([]int, 1999), 99))
	if len(p.Columns) != maxColumns || p.Columns[0] != (diskColumn{99, true}) {
		t.Errorf("one full disk of 2,000: %v", p.Columns)
	}
}

// TestWarningsOnPage: the page said "nothing is missing" while backups were off.
func TestWarningsOnPage(t *testing.T) {
	st := large(time.Now())
	st.Warnings = []*wire.Problem{{What: "the disks are 92 % full", Doing: "free some"}}
	st.Notes = []string{health.NoteOf(st.Warnings[0])}
	for _, f := range st.NewestFacts().Disks {
		f.Drive = "<i>sdc"
	}
	page := ask(serverOf(shows{st: st}), "/", t.Context()).Body.String()
	inOrder(t, page, st.Notes[0], "Last automatic backup: unknown; no node", "Operations", "<i>sdc ! failed")
	if n := strings.Count(page, "free some"); n != 1 {
		t.Errorf("the warning is shown %d times", n)
	}
}

// TestNoBackupsOnPage: the page said twice that there are no backups.
func TestNoBackupsOnPage(t *testing.T) {
	st := large(time.Now())
	st.Warnings = []*wire.Problem{{Code: health.CodeNoBackups, What: "not backed up", Doing: "give a node --backup-dir"}}
	page := ask(serverOf(shows{st: st}), "/", t.Context()).Body.String()
	if n := strings.Count(page, "--backup-dir"); n != 1 {
		t.Errorf("the page says it %d times", n)
	}
}

// unequal has three nodes of four disks, which have so many GiB each in use. Those of the third are half as large.
func unequal(used uint64) *client.ClusterStatus {
	st := &client.ClusterStatus{
		Routes: &wire.Routes{Leaders: make([]uint64, eggs.Groups)},
		Spans:  eggs.SpanPolicy{{MaxSize: 32 << 20, Parity: eggs.Parity{D: 4, P: 2}}},
	}
	facts := &wire.Facts{Version: 1, Groups: []*wire.PutReplicas{{}}}
	for i, size := range []uint64{100, 100, 50} {
		n := &wire.NodeStatus{Id: uint64(i+1) << 32, Address: fmt.Sprint("<b>", i+1), Facts: facts, Ready: true}
		st.Nodes = append(st.Nodes, n)
		st.Routes.Nodes = append(st.Routes.Nodes, &wire.RouteNode{Id: n.Id, Address: n.Address, Alive: true})
		for id := n.Id; id < n.Id+4; id++ {
			d := &wire.RouteDisk{
				Id: id, Node: n.Id, Domain: n.Address, Capacity: size << 30, Free: (size - used) << 30, Writable: true,
			}
			st.Routes.Disks, facts.Disks = append(st.Routes.Disks, d), append(facts.Disks, &wire.DiskFact{Id: id, Node: n.Id})
			n.Disks = append(n.Disks, &wire.DiskStatus{Id: id, Node: n.Id, Capacity: d.Capacity, Free: d.Free, Writable: true})
		}
	}
	return st
}

// TestUnequalNodes: the page, the forecast and the metrics follow the safe space. By the sum of the disks, the space
// would last twice as long.
func TestUnequalNodes(t *testing.T) {
	s := serverOf(shows{st: unequal(21)})
	for hours, used := range []uint64{20, 21} {
		st := unequal(used)
		s.RecordSpace(time.Now().Add(time.Duration(hours-1)*time.Hour), st.Routes, st.Spans)
	}
	inOrder(t, ask(s, "/", t.Context()).Body.String(), "400 GiB of that can't be used safely",
		"add disks to node 00000003 at <b>3", "Full in 29 h", "warning at 51 %, unsafe above 60 %")
	if w := s.SpaceWarnings(); len(w) != 1 || !strings.HasPrefix(w[0].What, "the safe space will be used up in 29 h") {
		t.Errorf("the warnings are %v", w)
	}
	got := values{}
	if s.measureSafeSpace(got); got[metrics.SafeFree] != 12*29<<30 || got[metrics.SafeCapacity] != 600<<30 {
		t.Errorf("the metrics are %v", got)
	}
}

// TestSpaceWithDeadNode: the page compared the safe space of all nodes with the disks of the live ones. So it advised
// adding disks to the dead node, and drew the warning above the unsafe fill. Its figures must be those of df.
func TestSpaceWithDeadNode(t *testing.T) {
	st := unequal(20)
	s := serverOf(shows{st: st})
	s.RecordSpace(noon, st.Routes, st.Spans)
	const available = "240 GiB available for large files of 4+2, as df shows"
	inOrder(t, ask(s, "/", t.Context()).Body.String(), available, "760 GiB free of 1000 GiB", "add disks")

	st.Silent, st.Nodes = []eggs.NodeID{eggs.NodeID(st.Nodes[2].Id)}, st.Nodes[:2]
	st.Routes.Nodes[2].Alive = false
	s.RecordSpace(noon.Add(time.Minute), st.Routes, st.Spans)
	page := ask(s, "/", t.Context()).Body.String()
	inOrder(t, page, "Space ! Node 00000003 does not answer", available, "760 GiB free of 1000 GiB",
		"warning at 51 %, unsafe above 60 %")
	if strings.Contains(page, "add disks") {
		t.Error("the page advises adding disks")
	}
	if all := s.space.of(0); all[0].percent() != all[1].percent() {
		t.Errorf("the history jumps: %v", all)
	}

	for _, d := range st.Routes.Disks[8:] { // they are retired
		d.Writable = false
	}
	inOrder(t, ask(s, "/", t.Context()).Body.String(), "640 GiB free of 800 GiB", "8 disks")
}

type values map[*metrics.Metric]float64

func (v values) Value(m *metrics.Metric, x float64, _ ...string)    { v[m] = x }
func (values) Durations(*metrics.Metric, metrics.Counts, ...string) {}

// TestNoAdviceWhileNodeStarts: a node that starts may only not report its disks yet.
func TestNoAdviceWhileNodeStarts(t *testing.T) {
	st := unequal(21)
	st.Nodes[2].Ready = false
	page := words(ask(serverOf(shows{st: st}), "/", t.Context()).Body.String())
	if !strings.Contains(page, "can't be used safely for now") || strings.Contains(page, "add disks to") {
		t.Error(page)
	}
}

// TestNotesLinkToRunbook: a note's reference to the runbook is a link, like that of a problem.
func TestNotesLinkToRunbook(t *testing.T) {
	st := unequal(21)
	st.Notes = []string{"<b> is slow (runbook: data-stalled)"}
	page := ask(serverOf(shows{st: st}), "/", t.Context()).Body.String()
	if !strings.Contains(page, `&lt;b&gt; is slow (<a href="./runbook/data-stalled.md">`) {
		t.Error(page)
	}
}
