package node

import (
	"fmt"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/wire"
)

// dataStalled is why a node is not ready during a long stall. It can't vote, so ok-to-stop must not count on it.
const dataStalled = "its data directory is stalled"

// stalled reports whether the data directory has stalled for longer than load explains.
func (r *replicas) stalled() bool { return r.host.LogHealth().Stalled >= raftgroup.LongStall }

// leftBehind reports whether the groups may have gone on without this node because of a stall, or the
// coordinator because of a bug. Its replica of the coordinator is then no source of facts and keys.
func (r *replicas) leftBehind() bool {
	g := r.Group(eggs.CDCGroup)
	stoppedAlone := g != nil && g.Stopped() != nil && r.host.Leader(eggs.CDCGroup) != 0
	return stoppedAlone || r.host.LogHealth().Quarantined || r.stalled()
}

// stallProblem describes a long stall.
func stallProblem(me, data string, h raftgroup.LogHealth) *wire.Problem {
	effect := "changes may wait for it"
	if h.Quarantined {
		effect = "other nodes lead its groups"
	}
	return &wire.Problem{
		Code: "data-stalled", Subject: me,
		What: fmt.Sprintf("the data directory %s of node %s is stalled: a sync has been waiting for %v",
			data, me, h.Stalled.Round(time.Second)),
		Doing: effect + "; check its device: the node recovers when that responds (runbook: data-stalled)",
	}
}

// dataNotes describes short or recent stalls, and slow syncs. They are not problems, since load can cause them.
func dataNotes(me, data string, h raftgroup.LogHealth) (notes []string) {
	add := func(text string) {
		notes = append(notes,
			fmt.Sprintf("the data directory %s of node %s %s (runbook: data-stalled)", data, me, text))
	}
	if h.Quarantined && h.Stalled < raftgroup.LongStall {
		add("has stalled recently: other nodes lead its groups for now")
	}
	if h.Slow > 0 {
		add(fmt.Sprintf("is slow: a sync takes %v on average, which delays changes; it belongs on flash",
			h.Slow.Round(time.Millisecond)))
	}
	return notes
}
