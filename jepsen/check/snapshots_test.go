package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/jepsen/history"
)

// snapshotRun is a valid history. In round i, from the time 100 × i, the writers a, b and lax add the line i in turn,
// while the snapshot si is created. That has a's line only. The snapshot s0 is removed.
type snapshotRun []history.Event

func newSnapshotRun() snapshotRun {
	var r snapshotRun
	add := func(e history.Event, begin, end int) {
		e.Begin, e.End, e.Outcome = int64(begin), int64(end), history.OK
		r = append(r, e)
	}
	var before []uint64
	listed := map[string]uint64{}
	for i := range LeastSnapshots + 1 {
		name, at, line := fmt.Sprint("s", i), 100*i, []uint64{uint64(i)}
		add(history.Event{Op: "make", Name: name}, at+1, at+50)
		for j, key := range []string{"a", "b", "lax"} {
			add(history.Event{Op: "add", Key: key, Name: name, Lines: line, Flag: key == "lax"}, at+10*j+10, at+10*j+15)
			content := history.Event{Op: "content", Key: key, Name: name, Lines: slices.Clone(before)}
			if key == "a" {
				content.Lines = append(content.Lines, line...)
			}
			add(content, at+70, at+70)
		}
		add(history.Event{Op: "read", Name: name, Sum: 1, Value: 1}, at+60, at+70)
		if before = append(before, line...); i == 0 {
			add(history.Event{Op: "remove", Name: name}, at+80, at+90)
			continue
		}
		add(history.Event{Op: "final", Name: name, Sum: 1, Value: 1}, 1000, 1001)
		add(history.Event{Op: "final", Key: "mount", Name: name, Sum: 1, Other: 1}, 1000, 1001)
		listed[name] = 0
	}
	add(history.Event{Op: "list", List: listed}, 999, 999)
	return r
}

func (r snapshotRun) at(op, key, name string) *history.Event {
	return &r[slices.IndexFunc(r, func(e history.Event) bool { return e.Op == op && e.Key == key && e.Name == name })]
}

func (r snapshotRun) lines(key, name string, lines ...uint64) {
	r.at("content", key, name).Lines = lines
}

func failWith(e *history.Event, kind eggs.Kind) { e.Outcome, e.Kind = history.Fail, kind.String() }

// TestSnapshots plants one anomaly at a time in a valid history.
func TestSnapshots(t *testing.T) {
	for _, c := range []struct {
		text  string // of a verdict
		valid bool
		plant func(r snapshotRun)
	}{
		{"6 copies show one instant", true, func(snapshotRun) {}},
		{"has a damaged a: fsck", false, func(r snapshotRun) { r.at("content", "a", "s2").Damage = "fsck" }},
		{"has a damaged a: page 2", false, func(r snapshotRun) { r.at("content", "a", "s0").Damage = "page 2" }},
		{"acknowledged before", false, func(r snapshotRun) { r.lines("b", "s2", 0) }},
		{"acknowledged before", false, func(r snapshotRun) { r.lines("b", "s2", 1) }},
		{"6 copies", true, func(r snapshotRun) { r.lines("b", "s2", 0); r.at("add", "b", "s1").Outcome = history.Unknown }},
		{"began after it", false, func(r snapshotRun) { r.lines("a", "s1", 0, 1, 2) }},
		{"not a prefix", false, func(r snapshotRun) { r.lines("a", "s1", 0); r.lines("b", "s1", 0, 1) }},
		{"line 77", false, func(r snapshotRun) { r.lines("b", "s1", 0, 77) }},
		{"line 1 was refused", false, func(r snapshotRun) { failWith(r.at("add", "a", "s1"), eggs.Timeout) }},
		{"not checked for b", false, func(r snapshotRun) { r.at("content", "b", "s1").Op = "" }},
		{"names or contents", false, func(r snapshotRun) { r.at("final", "mount", "s1").Sum++ }},
		{"its attributes", false, func(r snapshotRun) { r.at("final", "", "s1").Value++ }},
		{"has lost data", false, func(r snapshotRun) { failWith(r.at("read", "", "s0"), eggs.Stale) }},
		{"6 copies", true, func(r snapshotRun) {
			failWith(r.at("read", "", "s0"), eggs.Stale)
			r.at("remove", "", "s0").Begin = 65
		}},
		{"read in the end", false, func(r snapshotRun) { failWith(r.at("final", "mount", "s1"), eggs.IO) }},
		{"creation has failed", false, func(r snapshotRun) { failWith(r.at("make", "", "s1"), eggs.Timeout) }},
		{"after its removal", false, func(r snapshotRun) { r.at("list", "", "").List["s0"] = 0 }},
		{"is not listed", false, func(r snapshotRun) { delete(r.at("list", "", "").List, "s1") }},
		{"4 were kept", false, func(r snapshotRun) {
			delete(r.at("list", "", "").List, "s1")
			r.at("make", "", "s1").Outcome = history.Unknown
		}},
		{"b is the same in all", false, func(r snapshotRun) {
			for i := range LeastSnapshots + 1 {
				r.lines("b", fmt.Sprint("s", i))
				r.at("add", "b", fmt.Sprint("s", i)).Outcome = history.Unknown
			}
		}},
		{"1 lack acknowledged changes and 1 are damaged", true, func(r snapshotRun) {
			r.lines("lax", "s2", 0)
			r.at("content", "lax", "s3").Damage = "fsck"
		}},
	} {
		r := newSnapshotRun()
		c.plant(r)
		all := Snapshots("snapshots", r)
		says := func(v Verdict) bool { return strings.Contains(v.Text, c.text) }
		if Passed(all) != c.valid || !slices.ContainsFunc(all, says) {
			t.Errorf("want %t and %q, got %+v", c.valid, c.text, all)
		}
	}
	if Passed(Snapshots("snapshots", nil)) {
		t.Error("an empty history passes")
	}
}
