package check

import (
	"testing"

	"eggsfs/jepsen/history"
)

// TestOldestNameDecides: a write-once file gets a name in a changeable directory, and is appended to through that.
func TestOldestNameDecides(t *testing.T) {
	for _, c := range []struct {
		between    history.Event
		changeable bool
	}{
		{history.Event{Op: "chmod", Name: "0/a"}, false},
		{history.Event{Op: "rename", Name: "0/a", To: "2/a"}, false},
		{history.Event{Op: "rename", Name: "0/a", To: "3/a"}, true},
		{history.Event{Op: "unlink", Name: "0/a"}, true},
	} {
		for _, accepted := range []bool{false, true} {
			events := []history.Event{
				{Op: "create", Name: "0/a"}, {Op: "link", Name: "0/a", To: "1/b"}, c.between, {Op: "append", Name: "1/b"},
			}
			for i := range events {
				e := &events[i]
				e.Key, e.Outcome, e.Begin = "f", history.OK, int64(i)*2*policyDelay
				e.End = e.Begin + 1
			}
			if !accepted {
				events[3].Outcome, events[3].Kind = history.Fail, "EROFS"
			}
			if v := linkHistoryOf(events).checkPolicies(""); v.OK != (accepted == c.changeable) {
				t.Errorf("after %s %s, accepted %t: %+v", c.between.Op, c.between.To, accepted, v)
			}
		}
	}
}
