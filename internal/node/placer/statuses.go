package placer

import (
	"context"
	"errors"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

const statusAsk = 2 * time.Second // for one node's status

// statuses asks the nodes of a set for their groups. It leaves out those that do not answer in time.
func statuses(ctx context.Context, call CallFunc, nodes map[uint64]bool) []*wire.NodeStatus {
	var ids []eggs.NodeID
	for id, ask := range nodes {
		if ask {
			ids = append(ids, eggs.NodeID(id))
		}
	}
	answers := make(chan *wire.NodeStatus, len(ids))
	_ = forEach(ids, func(id eggs.NodeID) error {
		ctx, cancel := progress.WithTimeout(ctx, statusAsk)
		defer cancel()
		st := &wire.NodeStatus{}
		if err := call(ctx, id, wire.MethodNodeStatus, &wire.GetNodeStatus{GroupsOnly: true}, st); err == nil {
			answers <- st
		}
		return nil
	})
	close(answers)
	var all []*wire.NodeStatus
	for st := range answers {
		all = append(all, st)
	}
	return all
}

// AskLeaders asks the nodes of a set, and returns the groups that they lead, by id.
func AskLeaders(ctx context.Context, call CallFunc, nodes map[uint64]bool) map[uint32]*wire.GroupStatus {
	return leaderViews(statuses(ctx, call, nodes))
}

// leaderViews returns each group as its leader reports it. Of two leaders, the one with the later term counts.
func leaderViews(all []*wire.NodeStatus) map[uint32]*wire.GroupStatus {
	leaders := map[uint32]*wire.GroupStatus{}
	for _, st := range all {
		for _, g := range st.Groups {
			if l := leaders[g.Group]; g.State == "leader" && (l == nil || l.Term < g.Term) {
				leaders[g.Group] = g
			}
		}
	}
	return leaders
}

// replicaViews returns a group as each node reports it, by node. The value is nil for a node without a replica.
func replicaViews(all []*wire.NodeStatus, group uint32) map[uint64]*wire.GroupStatus {
	views := make(map[uint64]*wire.GroupStatus, len(all))
	for _, st := range all {
		views[st.Id] = nil
		if i := slices.IndexFunc(st.Groups, func(g *wire.GroupStatus) bool { return g.Group == group }); i >= 0 {
			views[st.Id] = st.Groups[i]
		}
	}
	return views
}

// isMember reports whether a replica's configuration has a node as a voter or learner.
func isMember(g *wire.GroupStatus, node uint64) bool {
	return slices.Contains(g.Voters, node) || slices.Contains(g.Learners, node)
}

// CheckUnrecorded returns nil if the facts have a record of the group that does not name the node.
func CheckUnrecorded(node uint64, facts *wire.Facts, group uint32) error {
	if r := clusterfacts.Group(facts, group); r == nil || clusterfacts.Names(r, node) {
		return keptReplica(group, eggs.Stale, "the coordinator records this node as a member")
	}
	return nil
}

// CheckRemoved returns nil if a group's leader confirms that a node is not a member. The node's own replica can't
// tell: it may have missed its removal or its promotion. leader is nil if no leader answered.
func CheckRemoved(node uint64, replica, leader *wire.GroupStatus) error {
	switch {
	case leader == nil || leader.Committed < replica.Committed: // the latter is deposed, or has just been elected
		return keptReplica(replica.Group, eggs.Unavailable, "no current leader confirms that this node was removed")
	case isMember(leader, node):
		return keptReplica(replica.Group, eggs.Stale, "the group's leader has this node as a member")
	}
	return nil
}

func keptReplica(group uint32, kind eggs.Kind, why string) error {
	return &eggs.Error{
		Op: "node.DropReplica", Name: "group " + eggs.GroupID(group).String(), Kind: kind, Err: errors.New(why),
	}
}
