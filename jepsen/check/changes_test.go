package check

import (
	"strings"
	"testing"

	"eggsfs/jepsen/history"
)

// TestChanges: the checker must report each anomaly of changeable files, and accept valid histories. The upper half of
// a line's id is its process, the lower half a number.
func TestChanges(t *testing.T) {
	const a1, a2, b1 = 1<<32 | 1, 1<<32 | 2, 2<<32 | 1
	op := func(op string, mount uint64, begin, end int64, more ...func(*history.Event)) history.Event {
		e := history.Event{Op: op, Key: "f", Other: mount, Begin: begin, End: end, Outcome: history.OK}
		for _, f := range more {
			f(&e)
		}
		return e
	}
	lines := func(ids ...uint64) func(*history.Event) { return func(e *history.Event) { e.Lines = ids } }
	sum := func(s uint64) func(*history.Event) { return func(e *history.Event) { e.Sum, e.Size = s, int64(s) } }
	half := func(e *history.Event) { e.Outcome, e.Flag = history.Unknown, true }
	for _, c := range []struct {
		name, why string
		events    []history.Event
	}{
		{"in order", "", []history.Event{
			op("read", 2, 1, 2, fails("does not exist")), op("append", 1, 1, 5, lines(a1, a2)), op("append", 2, 3, 6, lines(b1)),
			op("read", 0, 7, 8, lines(a1, a2, b1)), op("final", 0, 9, 9, lines(a1, a2, b1)),
			op("final", 2, 9, 9, lines(a1, a2, b1)),
		}},
		{"lost", "lacks line", []history.Event{
			op("append", 1, 1, 2, lines(a1)), op("append", 2, 1, 2, lines(b1)), op("final", 0, 9, 9, lines(b1)),
		}},
		{"the file is gone", "lacks line", []history.Event{
			op("append", 1, 1, 2, lines(a1)), op("final", 0, 9, 9, fails("does not exist")),
		}},
		{"twice", "twice", []history.Event{
			op("append", 1, 1, 2, lines(a1), unknown), op("final", 0, 9, 9, lines(a1, a1)),
		}},
		{"out of order", "after line", []history.Event{
			op("append", 1, 1, 2, lines(a1)), op("append", 1, 3, 4, lines(a2)), op("final", 0, 9, 9, lines(a2, a1)),
		}},
		{"of another file", "nobody has written", []history.Event{
			op("append", 1, 1, 2, lines(a1)), op("final", 0, 9, 9, lines(a1, b1)),
		}},
		{"torn", "bytes that nobody", []history.Event{
			op("append", 1, 1, 2, lines(a1)), op("final", 0, 9, 9, lines(a1), func(e *history.Event) { e.Damage = "x" }),
		}},
		{"may be there or not", "", []history.Event{
			op("append", 1, 1, 2, lines(a1), unknown), op("append", 2, 1, 2, lines(b1), unknown), op("final", 0, 9, 9, lines(b1)),
		}},
		{"a published line that moves", "not the beginning", []history.Event{
			op("append", 1, 1, 9, lines(a1)), op("append", 2, 1, 9, lines(b1)), op("read", 0, 5, 6, lines(a1)),
			op("final", 0, 10, 10, lines(b1, a1)),
		}},
		{"a line that moves behind another mount's before its close", "", []history.Event{
			op("append", 1, 1, 9, lines(a1)), op("append", 2, 1, 3, lines(b1)), op("read", 1, 5, 6, lines(a1)),
			op("final", 0, 10, 10, lines(b1, a1)),
		}},
		{"a mount that stays behind", "lacks line", []history.Event{
			op("append", 1, 1, 3, lines(a1)), op("read", 2, 5, 6), op("final", 0, 10, 10, lines(a1)),
		}},
		{"in place", "", []history.Event{
			op("read", 0, 1, 2), op("change", 1, 2, 4, sum(1)), op("change", 2, 5, 8, sum(2)), op("read", 1, 6, 7, sum(1)),
			op("change", 1, 9, 10, sum(3), unknown), op("read", 0, 11, 12, sum(2)), op("final", 0, 20, 20, sum(3)),
		}},
		{"two versions mixed", "nobody has written", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("read", 0, 5, 6, sum(9)), op("final", 0, 20, 20, sum(1)),
		}},
		{"an old version", "old version", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("change", 1, 5, 6, sum(2)), op("read", 2, 7, 8, sum(1)), op("final", 0, 20, 20, sum(2)),
		}},
		{"new, then old", "old version", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("change", 1, 5, 19, sum(2)), op("read", 2, 7, 8, sum(2)), op("read", 2, 9, 10, sum(1)),
			op("final", 0, 20, 20, sum(2)),
		}},
		{"a change that was not closed, seen by its own mount", "", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("change", 1, 5, 9, sum(2), unknown), op("read", 1, 10, 11, sum(2)),
			op("read", 1, 12, 13, sum(1)), op("final", 0, 20, 20, sum(1)),
		}},
		{"an intermediate step that changed nothing", "", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("read", 0, 5, 6, sum(1)), op("read", 2, 7, 8, sum(1)),
			op("step", 2, 9, 19, sum(1), unknown), op("change", 2, 9, 19, sum(2)), op("final", 0, 20, 20, sum(2)),
		}},
		{"an intermediate step that left the file empty", "", []history.Event{
			op("read", 0, 1, 2), op("read", 2, 3, 4),
			op("step", 2, 9, 19, unknown), op("change", 2, 9, 19, sum(2)), op("final", 0, 20, 20, sum(2)),
		}},
		{"an intermediate step that is read during its change", "", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("step", 2, 9, 19, sum(5), unknown), op("change", 2, 9, 19, sum(2)),
			op("read", 1, 10, 11, sum(5)), op("read", 1, 18, 22, sum(5)), op("final", 0, 30, 30, sum(2)),
		}},
		{"an intermediate step that stays after a failed change", "", []history.Event{
			op("step", 2, 9, 19, sum(5), unknown), op("change", 2, 9, 19, sum(2), unknown), op("final", 0, 30, 30, sum(5)),
		}},
		{"an intermediate step that stays after an acknowledged change", "old version", []history.Event{
			op("step", 2, 9, 19, sum(5), unknown), op("change", 2, 9, 19, sum(2)), op("final", 0, 30, 30, sum(5)),
		}},
		{"repeated content, then old", "old version", []history.Event{
			op("change", 1, 1, 2, sum(1)), op("change", 1, 3, 4, sum(2)), op("change", 1, 5, 19, sum(1)),
			op("read", 2, 7, 8, sum(1)), op("read", 2, 9, 10, sum(2)), op("final", 0, 20, 20, sum(1)),
		}},
		{"a change that failed half-way", "", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("change", 1, 5, 6, sum(2), half), op("final", 0, 20, 20, sum(9)),
		}},
		{"a mount that stays behind in the end", "not the same everywhere", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("change", 1, 5, 6, sum(2), unknown), op("final", 0, 20, 20, sum(2)),
			op("final", 1, 20, 20, sum(1)),
		}},
		{"not looked at", "not looked at", []history.Event{op("change", 1, 2, 4, sum(1))}},
		{"unreadable", "cannot be read", []history.Event{
			op("change", 1, 2, 4, sum(1)), op("final", 0, 20, 20, fails("input/output error")),
		}},
	} {
		v := Changes("changes", c.events)
		if len(v) != 1 || v[0].OK != (c.why == "") || !strings.Contains(v[0].Text, c.why) {
			t.Errorf("%s: %+v", c.name, v)
		}
	}
}
