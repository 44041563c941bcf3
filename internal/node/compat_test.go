package node

import (
	"testing"

	"eggsfs/wire"
)

// TestSafetyProblems: a released 'eggs status' learns of lost files only through the nodes' problems.
func TestSafetyProblems(t *testing.T) {
	two := &wire.Tally{Files: 2}
	for _, s := range []*wire.Safety{nil, {}, {AtRisk: two}} {
		if got := safetyProblems("a", s); len(got) != 0 {
			t.Errorf("%v: %v", s, got)
		}
	}
	got := safetyProblems("a", &wire.Safety{Lost: two, Unavailable: two, Degraded: two})
	if len(got) != 3 || !got[0].Unavailable || !got[1].Unavailable || got[2].Unavailable ||
		got[0].What != "the shards that node a leads have lost files: 2" {
		t.Errorf("%v", got)
	}
}
