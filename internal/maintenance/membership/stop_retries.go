package membership

// This file is about the nodes that restart by themselves for a stopped replica.

import (
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// imminentRestart describes the announced restart of one of the other nodes, or returns "".
func imminentRestart(st *client.ClusterStatus, except []uint64) string {
	for _, n := range st.Nodes {
		if n.RetryDue != 0 && !slices.Contains(except, n.Id) {
			return "node " + display.ShortID(n.Id) + " is about to restart for a stopped replica"
		}
	}
	return ""
}

// awaitRestart withdraws the consent of the first check, that of the metadata, unless restart is "".
func (r *StopReport) awaitRestart(restart string) {
	if metadata := &r.Checks[0]; restart != "" && metadata.Verdict == OK {
		metadata.Verdict, metadata.Detail = Unknown, restart
		r.worsen(Unknown)
	}
}

// hasRetries reports whether some node has a stopped replica, and so will restart.
func (v *View) hasRetries() bool {
	return slices.ContainsFunc(v.status.Nodes, func(n *wire.NodeStatus) bool {
		return slices.ContainsFunc(n.Groups, func(g *wire.GroupStatus) bool { return g.State == health.StateStopped })
	})
}

// awaitsLeader reports whether a group has no leader, and is not known to be stopped. After the restarts of its nodes
// it may be about to meet its bug again, and a query would then wait until its timeout.
func (v *View) awaitsLeader() bool {
	var isSettled [eggs.Groups]bool
	for _, g := range v.stopped {
		isSettled[g] = true
	}
	for _, n := range v.status.Nodes {
		for _, g := range n.Groups {
			if g.State == "leader" && g.Group < eggs.Groups {
				isSettled[g.Group] = true
			}
		}
	}
	return slices.Contains(isSettled[:], false)
}
