package wire

import (
	"slices"
	"testing"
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
	if want := []int{1, 1, 0, 2, 2, 2, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
