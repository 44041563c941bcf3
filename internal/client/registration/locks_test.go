package registration

import (
	"math"
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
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

// TestReplacing: a further file needs the shard's consent, so a call that weakens locks adds none.
func TestReplacing(t *testing.T) {
	write, read := []LockRange{{Write: true}}, []LockRange{{}}
	ids := func(first, n int) (list []eggs.InodeID) {
		for i := range n {
			list = append(list, eggs.InodeID(first+i))
		}
		return list
	}
	for _, c := range []struct {
		ranges      []LockRange
		files, want []eggs.InodeID
		weaker      bool
	}{
		{write, ids(1, 2), ids(1, 2), true},
		{write, ids(1, 3), ids(1, 3), false},
		{write, ids(1, wire.MaxLockFiles+1), ids(1, wire.MaxLockFiles), false},
		{write, ids(2, 2), ids(2, 1), true},
		{read, ids(1, 3), ids(1, 2), true},
		{nil, ids(1, 2), nil, true},
	} {
		got, weaker := FileLocks{Ranges: c.ranges, Files: c.files}.replacing(FileLocks{Ranges: write, Files: ids(1, 2)})
		if !slices.Equal(got.Files, c.want) || weaker != c.weaker {
			t.Errorf("%v on %v: files %v, weaker: %v; want %v, %v", c.ranges, c.files, got.Files, weaker, c.want, c.weaker)
		}
	}
}
