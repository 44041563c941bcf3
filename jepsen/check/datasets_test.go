package check

import (
	"slices"
	"strings"
	"testing"

	"eggsfs/jepsen/history"
)

// TestDatasets: each way of losing, tearing or resurrecting a file is found, and what write-behind allows is accepted.
func TestDatasets(t *testing.T) {
	const a, b = "1/train/a", "2/val/b"
	type events = []history.Event
	on := func(mount uint64) func(*history.Event) { return func(e *history.Event) { e.Other = mount } }
	behind := func(e *history.Event) { e.Flag, e.Other = true, 1 }
	torn := func(e *history.Event) { e.Sum = 1 }
	in := func(dir string) func(*history.Event) { return func(e *history.Event) { e.Key = dir } }
	gone := fails("does not exist")
	there := func(name string) history.Event { return ev(90, 91, "final", name, 0) }
	absent := func(name string) history.Event { return ev(90, 91, "final", name, 0, gone) }
	written, pending, sync := ev(1, 2, "write", a, 1), ev(1, 2, "write", a, 1, behind), ev(5, 6, "sync", "", 1, behind)
	copied := events{written, ev(3, 4, "write", b, 2, behind), ev(5, 6, "unlink", a, 2, behind, to(b))}
	renamed := events{written, ev(3, 4, "rename", a, 2, to(b), unknown)}
	for _, c := range []struct {
		name    string
		history events
		want    string // "": accepted
	}{
		{"written", events{written, there(a)}, ""},
		{"lost", events{written, absent(a)}, "is gone"},
		{"torn", events{written, ev(3, 4, "read", a, 0, torn), there(a)}, "other bytes"},
		{"unreadable", events{written, ev(90, 91, "final", a, 0, unknown)}, "cannot be read"},
		{"forgotten", events{written}, "not looked at"},
		{"early", events{ev(0, 0, "read", a, 0), written, there(a)}, "before it was written"},
		{"refused, but there", events{ev(1, 2, "write", a, 1, fails("no space")), there(a)}, "nobody wrote"},
		{"open on its mount", events{pending, ev(1, 2, "read", a, 0, on(1), torn), there(a)}, ""},
		{"open on another mount", events{pending, ev(1, 2, "read", a, 0, on(2), torn), there(a)}, "other bytes"},
		{"closed on its mount", events{pending, ev(3, 4, "read", a, 0, on(1), torn), there(a)}, "other bytes"},
		{"lost before the sync", events{pending, absent(a)}, ""},
		{"lost after the sync", events{pending, sync, absent(a)}, "is gone"},
		{"hidden before the sync", events{pending, ev(3, 4, "read", a, 0, on(1), gone), sync, there(a)}, "is gone"},
		{"lost after a failed sync", events{pending, ev(5, 6, "sync", "", 1, behind, unknown), absent(a)}, ""},
		{
			"loss reported by a close",
			events{pending, ev(3, 4, "write", b, 1, behind, unknown), sync, absent(a), absent(b)},
			"",
		},
		{"lost after others saw it", events{pending, ev(3, 4, "read", a, 0, on(2)), absent(a)}, "is gone"},
		{"not listed", events{written, ev(3, 4, "list", "", 0, in("1/train")), there(a)}, "is gone"},
		{"stranger", events{ev(3, 4, "list", "", 0, in("1/train"), lists(map[string]uint64{"x": 0}))}, "nobody wrote"},
		{"tree removed", events{written, ev(3, 4, "rmtree", "1", 2), absent(a)}, ""},
		{"tree is back", events{written, ev(3, 4, "rmtree", "1", 2), there(a)}, "was removed and is there"},
		{"gone before", events{written, ev(3, 4, "read", a, 0, gone), ev(5, 6, "rmtree", "1", 2), absent(a)}, "is gone"},
		{"copy lost", slices.Concat(copied, events{there(a), absent(b)}), ""},
		{"copy and source lost", slices.Concat(copied, events{absent(a), absent(b)}), "neither"},
		{"copy removed", slices.Concat(copied, events{ev(7, 8, "rmtree", "2", 3), absent(a), absent(b)}), ""},
		{"renamed", slices.Concat(renamed, events{absent(a), there(b)}), ""},
		{"rename doubles", slices.Concat(renamed, events{there(a), there(b)}), "both are there"},
		{"rename loses", slices.Concat(renamed, events{absent(a), absent(b)}), "neither"},
		{"error without a fault", events{ev(-3, -2, "write", a, 1, unknown), absent(a)}, "without a fault"},
	} {
		other := events{ev(0, 99, "fault", "", 0), ev(1, 2, "write", "9/val/z", 9), there("9/val/z")}
		v := Datasets("datasets", slices.Concat(c.history, other))[0]
		if v.OK != (c.want == "") || !strings.Contains(v.Text, c.want) {
			t.Errorf("%s: %+v, want %q", c.name, v, c.want)
		}
	}
	if Passed(Datasets("datasets", nil)) {
		t.Error("a history without files passes")
	}
}
