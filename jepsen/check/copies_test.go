package check

import (
	"testing"

	"eggsfs/jepsen/history"
)

func TestCopies(t *testing.T) {
	ok := func(op string, sum uint64) history.Event {
		return history.Event{Op: op, Name: "f", Sum: sum, Outcome: history.OK}
	}
	unknown := history.Event{Op: "change", Name: "f", Sum: 2, Outcome: history.Unknown}
	gone := history.Event{Op: "read", Name: "f", Outcome: history.Fail, Kind: "does not exist"}
	for name, c := range map[string]struct {
		events []history.Event
		valid  bool
	}{
		"changed":        {[]history.Event{ok("create", 1), ok("change", 2), ok("final", 2)}, true},
		"unknown change": {[]history.Event{ok("create", 1), unknown, ok("final", 1)}, true},
		"deleted":        {[]history.Event{ok("create", 1), ok("unlink", 0)}, true},
		"lost change":    {[]history.Event{ok("create", 1), ok("change", 2), ok("final", 1)}, false},
		"lost source":    {[]history.Event{ok("create", 1), gone, ok("unlink", 0)}, false},
		"unreadable":     {[]history.Event{ok("create", 1)}, false},
	} {
		if v := Copies("copies", c.events)[0]; v.OK != c.valid {
			t.Errorf("%s: %+v", name, v)
		}
	}
}
