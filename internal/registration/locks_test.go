package registration

import (
	"math"
	"testing"
)

// TestCovers: only a change that adds no byte and no write access weakens locks.
func TestCovers(t *testing.T) {
	held := []LockRange{{Start: 2, End: 3, Write: true}, {Start: 4, End: 5}, {Start: 8, End: math.MaxUint64}}
	for _, c := range []struct {
		wanted []LockRange
		want   bool
	}{
		{nil, true},
		{held, true},
		{[]LockRange{{Start: 2, End: 5}}, true},
		{[]LockRange{{Start: 2, End: 2, Write: true}, {Start: 3, End: 4}, {Start: 9, End: 9}}, true},
		{[]LockRange{{Start: 2, End: 4, Write: true}}, false},
		{[]LockRange{{Start: 1, End: 2}}, false},
		{[]LockRange{{Start: 5, End: 8}}, false},
		{[]LockRange{{Start: math.MaxUint64, End: math.MaxUint64, Write: true}}, false},
	} {
		if got := covers(held, c.wanted); got != c.want {
			t.Errorf("%v is covered: %v, want %v", c.wanted, got, c.want)
		}
	}
}
