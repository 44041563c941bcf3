package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// stop stops a group's replicas on some nodes. The others know no leader.
func (s scene) stop(group eggs.GroupID, nodes ...int) {
	for i, n := range s.Nodes {
		g := n.Groups[group]
		g.State, g.Leader, g.Voters = "candidate", 0, s.facts.Groups[group].Voters
		if slices.Contains(nodes, i+1) {
			g.State = StateStopped
		}
	}
}

// A stopped group is neither an election nor a reason to start nodes. With one replica stopped, a node that is down is.
func TestStoppedGroup(t *testing.T) {
	s := sceneOf(3)
	s.stop(17, 1, 2)
	s.Nodes[0].Cdc = &wire.CdcStatAnswer{OldestAgeNs: int64(time.Minute), SinceOldest: 1000, Window: 5000}
	s.run()
	if p := s.Problems; s.State != Unavailable || len(p) != 1 || p[0].Code != "group-stopped" ||
		!strings.Contains(p[0].What, "(17)") || !strings.Contains(p[0].Doing, "only 4,000 more transactions") {
		t.Errorf("%s: %v", s.State, p)
	}

	s = sceneOf(3)
	s.kill(3)
	s.stop(17, 1)
	s.run()
	if p := s.Problems[0]; StoppedGroups(s.Nodes) != nil || p.Code != "no-majority" || !strings.HasPrefix(p.What, "1 of") {
		t.Errorf("one replica is stopped and one is down: %v", s.Problems)
	}
}

// Stopped replicas that their group has replaced still name themselves as voters.
func TestReplacedReplicasStopNoGroup(t *testing.T) {
	s := sceneOf(5)
	s.stop(17, 1, 2)
	s.Nodes[3].Groups[17] = &wire.GroupStatus{Group: 17, State: "leader", Committed: 9, Voters: []uint64{id(3), id(4), id(5)}}
	if got := StoppedGroups(s.Nodes); got != nil {
		t.Errorf("stopped: %v", got)
	}
}
