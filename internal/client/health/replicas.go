package health

import (
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// votersWithoutReplica returns, by group, the voters that respond but have no replica.
func (e *diagnosis) votersWithoutReplica() map[uint32][]uint64 {
	lacking := map[uint32][]uint64{}
	for _, n := range e.Nodes {
		exempt := make(map[uint32]bool, len(n.Groups))
		for _, g := range n.Groups {
			exempt[g.Group] = true
		}
		// Nodes respond at different times, and a replica may move in between. So the node's own facts must agree.
		for _, g := range n.Facts.GetGroups() {
			if !slices.Contains(g.Voters, n.Id) {
				exempt[g.Group] = true
			}
		}
		for _, g := range e.facts.Groups {
			if !exempt[g.Group] && slices.Contains(g.Voters, n.Id) {
				lacking[g.Group] = append(lacking[g.Group], n.Id)
			}
		}
	}
	return lacking
}

// lostMajority reports whether the voters that still have a replica are too few for a majority, even if all are up.
func (e *diagnosis) lostMajority(g *wire.PutReplicas) bool {
	return 2*len(e.lacking[g.Group]) >= len(g.Voters)
}

// missingReplicas reports the groups in which a voter has no replica.
func (e *diagnosis) missingReplicas() {
	var lost, degraded []uint32
	for _, g := range e.facts.Groups {
		switch {
		case len(e.lacking[g.Group]) == 0:
		case e.lostMajority(g):
			lost = append(lost, g.Group)
		default:
			degraded = append(degraded, g.Group)
		}
	}
	if len(lost) > 0 {
		e.problem(ofCluster("replicas-lost"), true,
			"restarting nodes does not help; with all nodes up, the coordinator restores within a minute "+
				"the shards for which that is safe; for the other groups follow docs/runbook/replica-missing.md",
			"%s no majority, because voters have no replica: %s", groupsHave(len(lost)), e.lackingNames(lost))
	}
	if len(degraded) > 0 {
		e.problem(ofCluster("replicas-missing"), false,
			"the coordinator removes these voters and adds new replicas; keep the other nodes running",
			"%s a voter without a replica: %s", groupsHave(len(degraded)), e.lackingNames(degraded))
	}
}

func groupsHave(n int) string {
	if n == 1 {
		return "1 group has"
	}
	return count(n, "group") + " have"
}

// lackingNames lists for each node which of the groups it lacks. It lists them all, since the runbook needs them.
func (e *diagnosis) lackingNames(groups []uint32) string {
	byNode := map[uint64][]string{}
	for _, g := range groups {
		for _, node := range e.lacking[g] {
			byNode[node] = append(byNode[node], eggs.GroupID(g).String())
		}
	}
	var parts []string
	for node, names := range byNode {
		parts = append(parts, "node "+display.ShortID(node)+" lacks "+strings.Join(names, ", "))
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}
