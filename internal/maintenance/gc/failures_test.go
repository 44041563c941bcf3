package gc

import (
	"testing"
	"time"
)

// TestFailing: only failures that last are announced, and only until a round succeeds.
func TestFailing(t *testing.T) {
	var g Collector
	for i, round := range []struct {
		failed int
		want   bool
	}{{1, false}, {0, false}, {1, false}, {1, false}, {1, true}, {1, true}, {0, false}} {
		g.failures.note(Report{Failed: round.failed}, time.Unix(0, 0).Add(time.Duration(i)*lastingFailure/2))
		if g.Failing() != round.want {
			t.Errorf("round %d: failing is %v", i, g.Failing())
		}
	}
}
