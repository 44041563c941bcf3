package placer

import (
	"errors"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// audit compares the records with what the nodes hold, and corrects the differences. facts must be older than the
// nodes' answers.
func (p *placer) audit(facts *wire.Facts, alive map[uint64]bool) error {
	all := statuses(p.ctx, p.Call, alive)
	leaders := leaderViews(all)
	err := errors.Join(p.recordRealMembers(facts, leaders), p.restoreVoters(facts, all, leaders))
	for _, st := range all {
		if groups := strayReplicas(facts, st, leaders); len(groups) > 0 {
			err := p.askHost(st.Id, &wire.HostGroup{Groups: groups, Drop: true, Version: facts.Version})
			p.Logger.Info("replicas that no record names are dropped", "node", eggs.NodeID(st.Id),
				"groups", len(groups), "err", err)
		}
	}
	return err
}

// recordRealMembers finds groups with other members than recorded, which a late request of a deposed placer can cause.
// If two audits see the same members, these are recorded as they are, and the planner continues from there.
func (p *placer) recordRealMembers(facts *wire.Facts, leaders map[uint32]*wire.GroupStatus) (errs error) {
	busy, mismatched := p.busyGroups(), map[uint32]string{}
	for _, r := range facts.Groups {
		l := leaders[r.Group]
		if l == nil || busy[r.Group] || len(r.Learners)+len(r.Leaving) > 0 {
			continue
		}
		real := realMembers(facts, r, l)
		if real == nil {
			continue
		}
		if mismatched[r.Group] = real.String(); p.mismatched[r.Group] != mismatched[r.Group] {
			continue
		}
		p.Event("warn", fmt.Sprintf("group %s has other members than recorded: %d voters instead of %d",
			eggs.GroupID(r.Group), len(real.Voters), len(r.Voters)))
		if err := p.record(real); err != nil {
			errs = err
		}
	}
	p.mismatched = mismatched
	return errs
}

// strayReplicas returns the groups of which a node has a replica, although neither the record nor the leader names it.
// A node that was down when its replica was removed learns of it in no other way.
func strayReplicas(facts *wire.Facts, st *wire.NodeStatus, leaders map[uint32]*wire.GroupStatus) (groups []uint32) {
	for _, g := range st.Groups {
		r := clusterfacts.Group(facts, g.Group)
		if r != nil && !clusterfacts.Names(r, st.Id) && CheckRemoved(st.Id, g, leaders[g.Group]) == nil {
			groups = append(groups, g.Group)
		}
	}
	return groups
}

// realMembers returns a record of the members that a group's leader reports, nil when they are as recorded.
func realMembers(facts *wire.Facts, r *wire.PutReplicas, l *wire.GroupStatus) *wire.PutReplicas {
	had, has := slices.Sorted(slices.Values(r.Voters)), slices.Sorted(slices.Values(l.Voters))
	if slices.Equal(had, has) && len(l.Learners) == 0 || len(has) == 0 {
		return nil
	}
	real := &wire.PutReplicas{Group: r.Group, Version: r.Version, Leaving: slices.Clone(l.Learners)}
	for _, v := range has {
		if x := clusterfacts.Node(facts, eggs.NodeID(v)); x == nil || x.Removed {
			real.Leaving = append(real.Leaving, v)
			continue
		}
		real.Voters = append(real.Voters, v)
	}
	if len(real.Voters) == 0 {
		return nil // none of the voters is a member, so no record could be right
	}
	if slices.Contains(real.Voters, r.Leader) {
		real.Leader = r.Leader
	}
	return real
}
