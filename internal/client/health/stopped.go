package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// StateStopped is the state of a replica that a bug has stopped.
const StateStopped = "stopped"

const (
	maxNamedGroups = 8                // in one problem
	stuckAfter     = 30 * time.Second // longer than a transaction waits for locks
)

// StoppedGroups returns the groups that have lost their majority to bugs: too few voters are left that aren't stopped.
func StoppedGroups(nodes []*wire.NodeStatus) []eggs.GroupID {
	stopped := stoppedReplicas(nodes)
	if len(stopped) == 0 {
		return nil
	}
	newest := map[uint32]*wire.GroupStatus{} // the members may have changed since a replica stopped
	for _, n := range nodes {
		for _, g := range n.Groups {
			if was := newest[g.Group]; was == nil || g.Committed > was.Committed {
				newest[g.Group] = g
			}
		}
	}
	var lost []eggs.GroupID
	for _, group := range slices.Sorted(maps.Keys(stopped)) {
		voters := newest[group].Voters
		isStopped := func(v uint64) bool { return slices.Contains(stopped[group], v) }
		left := slices.DeleteFunc(slices.Clone(voters), isStopped)
		if len(left) < len(voters) && len(left) <= len(voters)/2 {
			lost = append(lost, eggs.GroupID(group))
		}
	}
	return lost
}

// stoppedReplicas returns, by group, the nodes whose replica is stopped.
func stoppedReplicas(nodes []*wire.NodeStatus) map[uint32][]uint64 {
	stopped := map[uint32][]uint64{}
	for _, n := range nodes {
		for _, g := range n.Groups {
			if g.State == StateStopped {
				stopped[g.Group] = append(stopped[g.Group], n.Id)
			}
		}
	}
	return stopped
}

// Abridged joins the first few of some groups' descriptions.
func Abridged(groups []string) string {
	if more := len(groups) - maxNamedGroups; more > 0 {
		return strings.Join(groups[:maxNamedGroups], ", ") + " and " + count(more, "other")
	}
	return strings.Join(groups, ", ")
}

// reportStopped reports the result of StoppedGroups. The nodes' own problems name the entries and the functions.
func (e *diagnosis) reportStopped(groups []eggs.GroupID) {
	if len(groups) == 0 {
		return
	}
	var names, effects []string
	for _, g := range groups {
		names = append(names, g.String())
	}
	if slices.Contains(groups, eggs.Root.Shard().Group()) {
		effects = append(effects, "no path can be read or written, since the root directory is in one of them")
	} else if groups[0] != eggs.CDCGroup {
		effects = append(effects, "their directories, and all below these, can't be read or written")
	}
	if slices.Contains(groups, eggs.CDCGroup) {
		effects = append(effects, "directories can't be created, moved or removed")
	}
	e.problem(ofCluster("group-stopped"), true,
		"nothing is lost: install a corrected program, and remove no node (docs/runbook/group-stopped.md)"+
			e.transactionsLeft(),
		"a bug has stopped %d of %d groups (%s): %s", len(groups), eggs.Groups, Abridged(names),
		strings.Join(effects, "; "))
}

// transactionsLeft says how long the coordinator can go on beside a transaction that does not end, or returns "".
func (e *diagnosis) transactionsLeft() string {
	var stat *wire.CdcStatAnswer
	for _, n := range e.Nodes {
		stat = cmp.Or(stat, n.Cdc)
	}
	if time.Duration(stat.GetOldestAgeNs()) < stuckAfter || stat.Window == 0 {
		return ""
	}
	return "; a transaction waits for it, so the coordinator accepts only " +
		display.Count(stat.Window-min(stat.SinceOldest, stat.Window), "more transaction")
}
