package seed

import (
	"slices"
	"testing"
)

// A failure can be repeated only if the seed decides all choices, and exploring helps only if it changes them.
func TestSeedDecides(t *testing.T) {
	t.Setenv(Variable, "")
	t.Setenv(RunsVariable, "")
	first := Rand(t, 0).Uint64()
	if Rand(t, 0).Uint64() != first || Rand(t, 1).Uint64() == first {
		t.Error("a stream must repeat, and differ from other streams")
	}
	if got := slices.Collect(Runs(t, 3, 19)); !slices.Equal(got, []uint64{1, 2, 3, 19}) {
		t.Errorf("default runs: %v", got)
	}
	if got := Effort(3, 30); got != 3 {
		t.Errorf("default effort: %d", got)
	}
	t.Setenv(Variable, "2")
	if got := Effort(3, 30); got != 30 {
		t.Errorf("effort of seed 2: %d", got)
	}
	if Rand(t, 0).Uint64() == first {
		t.Error("another seed gives the same sequence")
	}
	if got := slices.Collect(Runs(t, 3, 19)); !slices.Equal(got, []uint64{2}) {
		t.Errorf("runs of seed 2: %v", got)
	}
	t.Setenv(RunsVariable, "2")
	if got := slices.Collect(Runs(t, 3, 19)); !slices.Equal(got, []uint64{2, 3}) {
		t.Errorf("two runs from seed 2: %v", got)
	}
}
