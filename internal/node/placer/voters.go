package placer

import (
	"errors"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// restoreVoters repairs groups in which a voter has no replica. Such a voter has lost its log and its votes, so in
// general it must not return as a voter: it could help elect a leader that lacks committed entries.
//
// A group that has a leader removes the voter, and the planner then adds a learner as for any missing replica. A group
// without a majority can't change its members; see tieBreaker for the one case that is safe to repair.
func (p *placer) restoreVoters(facts *wire.Facts, all []*wire.NodeStatus, leaders map[uint32]*wire.GroupStatus) error {
	var errs error
	for _, r := range facts.Groups {
		views := replicaViews(all, r.Group)
		missing := votersWithoutReplica(r, views)
		if len(missing) == 0 {
			continue
		}
		group := eggs.GroupID(r.Group)
		if node := tieBreaker(facts, r, views); node != 0 {
			p.Event("warn", fmt.Sprintf("half of the voters of group %s have no replica: starting an empty one "+
				"on node %s, so that the group can elect a leader", group, eggs.NodeID(node)))
			start := &wire.HostGroup{Groups: []uint32{r.Group}, Version: facts.Version}
			errs = errors.Join(errs, p.askHost(node, start))
		} else if leaders[r.Group] != nil && len(r.Learners)+len(r.Leaving) == 0 && 2*len(missing) < len(r.Voters) {
			p.Event("warn", fmt.Sprintf("%d of the %d voters of group %s have no replica: replacing them",
				len(missing), len(r.Voters), group))
			errs = errors.Join(errs, p.record(withoutVoters(r, missing)))
		}
	}
	return errs
}

// votersWithoutReplica returns the recorded voters that answered and have no replica.
func votersWithoutReplica(r *wire.PutReplicas, views map[uint64]*wire.GroupStatus) (missing []uint64) {
	for _, v := range r.Voters {
		if view, answered := views[v]; answered && view == nil {
			missing = append(missing, v)
		}
	}
	return missing
}

// withoutVoters returns a record that has the placer remove some voters. They are no longer listed as voters, because
// the planner keeps a leaving voter when no other node can replace it.
func withoutVoters(r *wire.PutReplicas, gone []uint64) *wire.PutReplicas {
	next := &wire.PutReplicas{
		Group: r.Group, Leaving: gone, Version: r.Version,
		Voters: slices.DeleteFunc(slices.Clone(r.Voters), func(v uint64) bool { return slices.Contains(gone, v) }),
	}
	if slices.Contains(next.Voters, r.Leader) {
		next.Leader = r.Leader
	}
	return next
}

// tieBreaker returns the voter that can safely get an empty replica, or 0 if there is none.
//
// That requires that exactly half of the voters have no replica. Every earlier majority then includes a surviving
// replica. With a single empty replica, every new majority includes all survivors. So the next leader has all
// committed entries, and no term gets a second leader. The argument holds for one configuration only, so every member
// of the cluster must have answered, and no replica may be able to stand for election with other voters.
func tieBreaker(facts *wire.Facts, r *wire.PutReplicas, views map[uint64]*wire.GroupStatus) uint64 {
	missing := votersWithoutReplica(r, views)
	if 2*len(missing) != len(r.Voters) {
		return 0
	}
	voters := slices.Sorted(slices.Values(r.Voters))
	for _, x := range facts.Nodes {
		view, answered := views[x.Id]
		recorded := slices.Contains(voters, x.Id)
		if !answered && (recorded || !x.Lost && !x.Removed) {
			return 0
		}
		if view != nil && (recorded || slices.Contains(view.Voters, x.Id)) && !slices.Equal(view.Voters, voters) {
			return 0
		}
	}
	return slices.Min(missing) // every placer chooses the same one
}
