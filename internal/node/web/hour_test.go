package web

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

var noon = time.Date(2026, 12, 21, 12, 0, 30, 0, time.Local)

// reported is a node that has been up for some minutes, and reports some of them, by age.
func reported(up int, minutes map[int64]*wire.Minute) run {
	n := run{runID: runID{uint64(up), eggs.Time(noon.Add(-time.Duration(up) * time.Minute).UnixNano())}}
	for age, m := range minutes {
		m.Number = noon.Unix()/60 - age
		n.minutes = append(n.minutes, m)
	}
	return n
}

// TestHour: the metrics of all nodes are summed, but for the latency, of which the worst counts. The current minute
// would look like a slump, and so would the time before the nodes began.
func TestHour(t *testing.T) {
	h := hourOf([]run{
		reported(20, map[int64]*wire.Minute{
			0: {Queries: 1}, 1: {Queries: 600, Changes: 60, SlowestQueries: 900, Read: 60 << 20, Failed: 2},
			3: {Queries: 6000}, 70: {Queries: 9e9},
		}),
		reported(5, map[int64]*wire.Minute{1: {Queries: 1200, SlowestQueries: 1500, Read: 60 << 20, Written: 30 << 10}}),
		{}, // of an old version
	}, noon)
	if h.known != 20 || h.minutes[59].queries != 1800 || h.minutes[0].queries != 0 {
		t.Errorf("%d minutes are known, and the last is %+v", h.known, h.minutes[59])
	}
	charts := h.charts()
	for i, want := range []string{
		"Operations since 11:40: queries 30/s in the last minute, peak 100/s (11:57); changes 1.0/s",
		"Throughput since 11:40: read 2.0 MiB/s in the last minute, peak 2.0 MiB/s (11:59); written 512 B/s",
		"Latency since 11:40: queries 1.5 ms in the last minute, peak 1.5 ms (11:59); changes –",
	} {
		if !strings.HasPrefix(charts[i].Text, want) {
			t.Errorf("a chart says %q, want %q", charts[i].Text, want)
		}
	}
	if want := "2 failed, the last at 11:59"; charts[0].Warn != want {
		t.Errorf("the warning is %q, want %q", charts[0].Warn, want)
	}
	if want := "p99 of the slowest node"; charts[2].Note != want {
		t.Errorf("the latency is said to be %q, want %q", charts[2].Note, want)
	}
	if p := charts[0].Lines[0].Path; !strings.HasPrefix(p, "M200,97L205,97") || !strings.HasSuffix(p, "L285,3L290,97L295,69") {
		t.Errorf("the line is %s", p)
	}
	if rows := h.table(); len(rows) != 4 || rows[0].From != "11:55" || rows[0].Queries != "26/s" || rows[0].Failed != 2 {
		t.Errorf("the table is %+v", rows)
	}
}

// TestUntil: the end is estimated from earlier samples, and forgotten with the task.
func TestUntil(t *testing.T) {
	var p estimator
	estimate := func(after time.Duration, left uint64) string {
		tasks := []task{{key: "node 1", left: left}}
		p.update(noon.Add(after), tasks)
		return tasks[0].Until
	}
	for _, c := range []struct {
		after time.Duration
		left  uint64
		want  string
	}{
		{0, 1000, ""},
		{10 * time.Second, 10, ""}, // too soon to say
		{time.Minute, 900, "done at about 12:10, in 9 min"},
		{5 * time.Minute, 1000, "nothing has moved for 5 min"},
		{14 * time.Minute, 500, "done at about 12:23, in 9 min"}, // the first samples are too old
	} {
		if got := estimate(c.after, c.left); got != c.want {
			t.Errorf("after %s with %d left: %q, want %q", c.after, c.left, got, c.want)
		}
	}
	p.update(noon.Add(15*time.Minute), nil)
	if got := estimate(16*time.Minute, 400); got != "" {
		t.Errorf("a new drain has the pace of the last: %q", got)
	}
}

// TestFailuresAtStart: a new cluster once showed a warning for an hour because of one request that was retried.
func TestFailuresAtStart(t *testing.T) {
	minutes := map[int64]*wire.Minute{5: {Queries: 9, Failed: 1}}
	c := hourOf([]run{reported(5, minutes)}, noon).charts()[0]
	if c.Warn != "" || !strings.Contains(c.Note, "starting, 1 failed") {
		t.Errorf("a failure at the start: warning %q, note %q", c.Warn, c.Note)
	}
	minutes[3] = &wire.Minute{Queries: 9, Failed: 2}
	if c := hourOf([]run{reported(5, minutes)}, noon).charts()[0]; !strings.HasPrefix(c.Warn, "2 failed") {
		t.Errorf("later failures: warning %q", c.Warn)
	}
}

// TestPastOfDeadNode: the charts lost the whole share of a node that died or restarted.
func TestPastOfDeadNode(t *testing.T) {
	st := large(noon)
	var h workHistory
	read := func() (sum uint64, missing string) {
		l := newModel(st, noon, "./")
		l.runs = h.all()
		return hourOf(l.runs, noon).minutes[30].read, l.missingWork()
	}
	h.record(noon, st.Nodes)
	before, missing := read()
	if want := "2 nodes do not answer, so the charts are incomplete for the whole hour."; missing != want {
		t.Errorf("of nodes that were never seen: %q", missing)
	}
	for _, id := range st.Silent {
		st.Nodes = append(st.Nodes, &wire.NodeStatus{Id: uint64(id)})
	}
	st.Nodes = st.Nodes[1:]
	for _, f := range st.NewestFacts().Nodes {
		f.Joined = noon.Add(-24 * time.Hour).UnixNano()
	}
	st.Nodes[0] = &wire.NodeStatus{Id: st.Nodes[0].Id, Started: noon.UnixNano()}
	h.record(noon.Add(time.Second), st.Nodes)
	if after, missing := read(); before == 0 || after != before ||
		!strings.Contains(missing, "from 12:00 on.") || !strings.HasSuffix(missing, "may be incomplete before 12:00.") {
		t.Errorf("%d bytes became %d: %q", before, after, missing)
	}
	h.record(noon.Add(61*time.Minute), st.Nodes)
	if n := len(h.all()); n != len(st.Nodes) {
		t.Errorf("after an hour, %d runs of %d nodes are kept", n, len(st.Nodes))
	}
}
