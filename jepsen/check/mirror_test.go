package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"eggsfs/jepsen/history"
)

// mirrorHistory is a correct run. In its step i, at the time 100i, writer a gets the checksum 10+i. Writer b gets 20+i
// a little later, and then round i ends.
func mirrorHistory() (all []history.Event) {
	add := func(e history.Event) {
		if e.Outcome == "" {
			e.Outcome = history.OK
		}
		e.Other = max(e.Other, 1)
		all = append(all, e)
	}
	tree := func(i uint64) map[string]uint64 { return map[string]uint64{"a": 10 + i, "b": 20 + i} }
	add(history.Event{Op: "init", Key: "a", Sum: 10})
	add(history.Event{Op: "init", Key: "b", Sum: 20})
	for i := uint64(1); i <= LeastRounds; i++ {
		at := int64(100 * i)
		add(history.Event{Op: MirrorStep, Key: "a", Sum: 10 + i, Begin: at, End: at + 10})
		add(history.Event{Op: MirrorStep, Key: "b", Sum: 20 + i, Begin: at + 20, End: at + 30})
		add(history.Event{Op: MirrorRound, Name: fmt.Sprint("r", i), Value: 100*i + 50, List: tree(i)})
	}
	add(history.Event{Op: MirrorStep, Key: "a", Sum: 99, Begin: 900, End: 910, Outcome: history.Fail})
	add(history.Event{Op: MirrorProbe, Name: "mkdir", Flag: true, Outcome: history.Fail})
	for range 2 {
		add(history.Event{Op: "fault", Value: 1})
		add(history.Event{Op: MirrorPromoted, Name: fmt.Sprint("r", LeastRounds), List: tree(LeastRounds)})
	}
	add(history.Event{Op: MirrorComplete, Name: "the tree", List: tree(LeastRounds)})
	add(history.Event{Op: MirrorStep, Key: "a", Sum: 77, Other: 2})
	return all
}

// TestMirror shows that each check of a mirror can fail, and that a correct history passes.
func TestMirror(t *testing.T) {
	type event = history.Event
	for _, c := range []struct {
		name, op string
		nth      int // the event with this op to change
		change   func(*event)
		want     string
	}{
		{"a correct run", MirrorRound, 0, func(*event) {}, ""},
		{"a round between two writers' steps", MirrorRound, 2, func(e *event) { e.List["b"]-- }, ""},
		{"damaged content", MirrorRound, 2, func(e *event) { e.List["a"] = 5 }, "never had"},
		{"a step that failed", MirrorRound, 2, func(e *event) { e.List["a"] = 99 }, "never had"},
		{"a later step without an earlier one", MirrorRound, 2, func(e *event) { e.List["a"]-- }, "never had"},
		{"a missing directory", MirrorRound, 2, func(e *event) { delete(e.List, "a") }, "never had"},
		{"a surplus entry", MirrorRound, 2, func(e *event) { e.List["c"] = 1 }, "never had"},
		{"an old tree", MirrorRound, 2, func(e *event) { e.List["a"], e.List["b"] = 11, 21 }, "outside its round"},
		{"an accepted write", MirrorProbe, 0, func(e *event) { e.Outcome = history.OK }, "accepted mkdir"},
		{"only other errors", MirrorProbe, 0, func(e *event) { e.Flag = false }, "no change was refused"},
		{
			"read-only after the promotion", MirrorStep, 2*LeastRounds + 1,
			func(e *event) { e.Outcome = history.Fail }, "no write succeeded",
		},
		{"a partly applied round", MirrorPromoted, 0, func(e *event) { e.List["a"]++ }, "not that of the last"},
		{"a removed last round", MirrorPromoted, 0, func(e *event) { e.Name = "r1" }, "not that of the last"},
		{"a late change", MirrorPromoted, 1, func(e *event) { e.List["a"]++ }, "changed after its promotion"},
		{"a late snapshot", MirrorPromoted, 1, func(e *event) { e.Name = "r9" }, "changed after its promotion"},
		{"a lost step", MirrorComplete, 0, func(e *event) { e.List["b"]-- }, "differs from what was acknowledged"},
		{"too few rounds", MirrorRound, 0, func(e *event) { e.Outcome = history.Fail }, "a run needs"},
		{"a fault that met nothing", "fault", 0, func(e *event) { e.Value = 0 }, "a run needs"},
	} {
		events, seen := mirrorHistory(), 0
		for i := range events {
			if events[i].Op == c.op {
				if seen++; seen == c.nth+1 {
					c.change(&events[i])
				}
			}
		}
		all := Mirror(events)
		found := slices.ContainsFunc(all, func(v Verdict) bool { return !v.OK && strings.Contains(v.Text, c.want) })
		if found != (c.want != "") {
			t.Errorf("%s: want the failure %q, got %+v", c.name, c.want, all)
		}
	}
	if mirrorPromotions(nil).OK {
		t.Error("a run without a promotion passes")
	}
}
