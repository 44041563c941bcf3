package wire

import (
	"math"
	"slices"
	"testing"

	"eggsfs/eggs"
)

func TestNewerVersions(t *testing.T) {
	got := NewerVersions([]*SnapshotEdge{
		{Name: "copied", Target: 1, Time: 1},
		{Name: "copied", Target: 2, Time: 2},
		{Name: "copied", Target: 3, Time: 3, Origin: 2},
		{Name: "restored", Target: 4, Time: 1},
		{Name: "restored", Target: 5, Time: 2},
		{Name: "restored", Time: 3},
		{Name: "restored", Target: 5, Time: 4},
		{Name: "restored", Target: 6, Time: 5},
	})
	if want := []int{1, 1, 0, 2, math.MaxInt, 2, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// TestNewerVersionsBoundsRepeats: repeated edges can't accumulate behind a version that is retained by its number.
func TestNewerVersionsBoundsRepeats(t *testing.T) {
	for target, want := range map[uint64]int{2: 1 + 4, uint64(eggs.Root): uncountedRepeats + 5} {
		edges := []*SnapshotEdge{{Target: 1, Time: 1, Owned: true}}
		for i := range int64(uncountedRepeats + 5) {
			edges = append(edges, &SnapshotEdge{Target: target, Time: 2 + i})
		}
		if got := NewerVersions(edges)[0]; got != want {
			t.Errorf("repeats of %x: %d newer versions, want %d", target, got, want)
		}
	}
}
