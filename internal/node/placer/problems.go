package placer

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/placement"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// DownProblems reports the members that are down, and what happens to their disks.
func DownProblems(facts *wire.Facts, view *gossip.View) []*wire.Problem {
	var all []*wire.Problem
	for _, nv := range view.Nodes {
		f := clusterfacts.Node(facts, nv.ID)
		if nv.State != gossip.Dead || f == nil || f.Removed || f.Lost {
			continue
		}
		doing := "its groups are led by others; start it again, or run 'eggs node remove --lost " +
			display.ShortID(nv.ID) + "' if it is permanently lost"
		for _, other := range view.Nodes { // two identities have one address when a node lost its data directory
			if other.ID != nv.ID && other.Addr == nv.Addr && other.State == gossip.Alive {
				doing = fmt.Sprintf("node %s answers at its address now: if its data is gone, "+
					"'eggs node remove --lost %s'", display.ShortID(other.ID), display.ShortID(nv.ID))
			}
		}
		for _, d := range facts.Disks {
			if d.Node == f.Id && d.SilentSince != 0 && !d.Retired && facts.RetireAfterNs >= 0 {
				doing += "; the blocks of its disks are rebuilt when they have been silent for " +
					safety.RetireAfter(facts).String()
				break
			}
		}
		all = append(all, &wire.Problem{
			Code: "node-down", Subject: display.ShortID(nv.ID),
			What: fmt.Sprintf("node %s (%s) is down since %s", display.ShortID(nv.ID), nv.Addr,
				nv.Since.Std().Format(time.TimeOnly)),
			Doing: safety.WithRemovalWarning(doing, facts, f.Id),
		})
	}
	return all
}

// Problems reports groups without a majority, groups with voters that are down, nodes that are lost, and
// drains that can't go on, each with what can be done about it.
func Problems(facts *wire.Facts, alive map[uint64]bool) []*wire.Problem {
	gone, fit := map[uint64]bool{}, 0
	for _, x := range facts.Nodes {
		gone[x.Id] = x.Lost || x.Removed
		if x.Roles&placement.RoleMeta != 0 && !x.Draining && !gone[x.Id] {
			fit++
		}
	}
	var all []*wire.Problem
	var dead []string
	degraded, moving, voters := 0, 0, 0
	for _, g := range facts.Groups {
		up := 0
		for _, v := range g.Voters {
			if alive[v] && !gone[v] {
				up++
			}
		}
		voters = max(voters, len(g.Voters)-len(g.Leaving))
		switch {
		case up <= len(g.Voters)/2:
			dead = append(dead, eggs.GroupID(g.Group).String())
		case up < len(g.Voters):
			degraded++
			if len(g.Learners) > 0 {
				moving++
			}
		}
	}
	if len(dead) > 0 {
		names := strings.Join(dead[:min(len(dead), 4)], ", ")
		all = append(all, &wire.Problem{
			Code:        "no-majority",
			Unavailable: true,
			What:        fmt.Sprintf("%d groups (%s …) have no majority of their replicas up", len(dead), names),
			Doing: "they serve again when enough of their nodes do: start those; what no majority has can't be " +
				"replaced, so never declare these nodes lost while one of them may come back",
		})
	}
	if degraded > 0 {
		all = append(all, &wire.Problem{
			Code:  "replicas-down",
			What:  fmt.Sprintf("%d groups have fewer replicas up than they should", degraded),
			Doing: fmt.Sprintf("%d are being replaced; those of nodes that are only down wait for them", moving),
		})
	}
	return append(all, nodeProblems(facts, fit, voters)...)
}

// nodeProblems reports lost nodes that records still name, and drains for which there are too few other nodes.
func nodeProblems(facts *wire.Facts, fit, voters int) (all []*wire.Problem) {
	for _, x := range facts.Nodes {
		left := clusterfacts.CountReplicas(facts, x.Id)
		switch {
		case x.Removed || left == 0:
		case x.Lost && fit < voters:
			all = append(all, &wire.Problem{
				Code: "node-irreplaceable", Subject: display.ShortID(x.Id),
				What: fmt.Sprintf("node %s is lost, and %d replicas of it can't be replaced: a group has %d voters "+
					"and only %d other nodes hold replicas", display.ShortID(x.Id), left, voters, fit),
				Doing: "join another node",
			})
		case x.Lost:
			all = append(all, &wire.Problem{
				Code: "node-lost", Subject: display.ShortID(x.Id),
				What: fmt.Sprintf("node %s is lost: %d of its replicas are not replaced yet",
					display.ShortID(x.Id), left),
				Doing: "others are made voters instead, a few groups at a time",
			})
		case x.Draining && fit < voters:
			all = append(all, &wire.Problem{
				Code: "drain-stuck", Subject: display.ShortID(x.Id),
				What: fmt.Sprintf("node %s can't drain: a group has %d voters and only %d other nodes hold replicas",
					display.ShortID(x.Id), voters, fit),
				Doing: "join another node, or take the drain back with 'eggs node drain --undo NODE'",
			})
		}
	}
	slices.SortFunc(all, func(a, b *wire.Problem) int { return strings.Compare(a.What, b.What) })
	return all
}
