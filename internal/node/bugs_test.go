package node

import (
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// A node must not exit for a bug that the other replicas are about to meet: a new leader has not applied the entry yet.
func TestWentOn(t *testing.T) {
	for _, c := range []struct {
		name    string
		states  [2]string
		changed [2]uint64
		want    bool
	}{
		{"both are past it", [2]string{"leader", "follower"}, [2]uint64{9, 5}, true},
		{"a new leader", [2]string{"leader", "follower"}, [2]uint64{4, 4}, false},
		{"only the leader is corrected", [2]string{"leader", "stopped"}, [2]uint64{9, 4}, false},
		{"no leader", [2]string{"follower", "follower"}, [2]uint64{9, 9}, false},
	} {
		var nodes []*wire.NodeStatus
		for i, state := range c.states {
			g := &wire.GroupStatus{Group: 7, State: state, Changed: c.changed[i], Voters: []uint64{1, 2, 3}}
			nodes = append(nodes, &wire.NodeStatus{Groups: []*wire.GroupStatus{g}})
		}
		if got := wentOn(7, 5, nodes); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

func TestIsNeeded(t *testing.T) {
	for _, c := range []struct {
		voters []uint64
		want   bool
	}{
		{[]uint64{1}, false},
		{[]uint64{1, 2, 3}, false},
		{[]uint64{1, 2, 9}, true},
		{[]uint64{2, 3, 9}, false},
		{[]uint64{1, 2, 3, 4, 9}, false},
	} {
		facts := &wire.Facts{Groups: []*wire.PutReplicas{{Voters: c.voters}}}
		if got := isNeeded(1, facts, map[uint64]bool{1: true, 2: true, 3: true, 4: true}); got != c.want {
			t.Errorf("voters %v, of which 9 is down: %v", c.voters, got)
		}
	}
}

// Nodes lost their readiness, and the alert resolved, when the upgrade stopped the first node that had met the bug.
func TestStillStopped(t *testing.T) {
	var stopped []eggs.GroupID
	for _, step := range []struct {
		states string
		want   int
	}{
		{"stopped down candidate", 0},
		{"stopped stopped candidate", 1},
		{"down stopped candidate", 1},
		{"follower stopped leader", 0},
	} {
		var nodes []*wire.NodeStatus
		for i, state := range strings.Fields(step.states) {
			if g := (&wire.GroupStatus{Group: 7, State: state, Voters: []uint64{0, 1, 2}}); state != "down" {
				nodes = append(nodes, &wire.NodeStatus{Id: uint64(i), Groups: []*wire.GroupStatus{g}})
			}
		}
		if stopped = stillStopped(stopped, nodes); len(stopped) != step.want {
			t.Errorf("%s: %v", step.states, stopped)
		}
	}
}
