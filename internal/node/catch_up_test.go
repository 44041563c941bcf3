package node

import (
	"errors"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestCatchUp: a restarted node was ready as soon as it knew the leaders, however much of their logs it lacked. A
// rolling restart then stopped the next node, and the groups could not commit until this one had caught up.
func TestCatchUp(t *testing.T) {
	type indexes = map[eggs.GroupID]uint64
	var c catchUp
	var silent eggs.NodeID = 2
	leaders := map[eggs.GroupID]eggs.NodeID{0: 1, 1: 2, 2: 2}
	ask := func(node eggs.NodeID, st *wire.NodeStatus) error {
		if node == silent {
			return eggs.Unavailable
		}
		for g, committed := range map[eggs.NodeID]indexes{1: {0: 50, 1: 3}, 2: {0: 40, 1: 70, 2: 9, 3: 99}}[node] {
			st.Groups = append(st.Groups, &wire.GroupStatus{Group: uint32(g), Committed: committed})
		}
		return nil
	}
	expect := func(stored indexes, want string) {
		t.Helper()
		if got := c.waiting(stored); got != want {
			t.Errorf("with %v: %q, want %q", stored, got, want)
		}
	}
	if err := c.learn(leaders, ask); !errors.Is(err, eggs.Unavailable) {
		t.Errorf("with a silent leader: %v", err)
	}
	expect(indexes{0: 50, 1: 70, 2: 9}, asksLeaders)
	silent = 0
	require.NoError(t, c.learn(leaders, ask))
	expect(indexes{0: 45, 1: 10, 2: 9}, "2 of 3 groups catch up, 65 entries behind their leaders")
	expect(indexes{0: 50, 1: 71, 2: 9}, "")
}
