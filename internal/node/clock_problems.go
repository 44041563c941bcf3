package node

import (
	"fmt"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// shardsNamed is how many shards a problem lists, so that it fits a line or two.
const shardsNamed = 8

// timeProblem reports a wrong clock or, if the clock is right, the shards led here whose time is ahead of it.
func (n *Node) timeProblem() *wire.Problem {
	if p := n.clockProblem(n.clockVerdict()); p != nil {
		return p
	}
	if _, held := n.clocks.now(); held > clockLimit {
		return n.jumpProblem(held)
	}
	var times [eggs.Shards]eggs.Time
	for s := range times {
		if shard := n.shards[s].Load(); shard != nil && n.leads(eggs.ShardID(s)) {
			times[s] = shard.Time()
		}
	}
	return shardsAhead(n.id, times[:], n.clock())
}

// jumpProblem reports a forward jump that the node holds back.
func (n *Node) jumpProblem(held time.Duration) *wire.Problem {
	return &wire.Problem{
		What: fmt.Sprintf("the clock of node %s has jumped ahead by %v", n.id.String()[:8], held.Round(time.Second)),
		Doing: fmt.Sprintf("the node ignores the jump for %v, and then follows it unless other nodes disagree; if the "+
			"new time is wrong, set the clock now", clockHold),
	}
}

// shardsAhead reports the shards whose time is ahead of their leader's clock, or returns nil. times is by shard. The
// limit is twice clockLimit, because two leaders may each be that far from the median.
func shardsAhead(leader eggs.NodeID, times []eggs.Time, now eggs.Time) *wire.Problem {
	var ahead []string
	var latest eggs.Time
	for s, t := range times {
		if t > now+eggs.Time(2*clockLimit) {
			ahead, latest = append(ahead, fmt.Sprint(s)), max(latest, t)
		}
	}
	if len(ahead) == 0 {
		return nil
	}
	names := strings.Join(ahead[:min(len(ahead), shardsNamed)], ", ")
	if more := len(ahead) - shardsNamed; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return &wire.Problem{
		What: fmt.Sprintf("the time of shards is ahead of the clock of node %s, at up to %s: shard %s",
			leader.String()[:8], latest.Std().UTC().Format(time.DateTime+" MST"), names),
		Doing: "if that clock is behind, set it. Otherwise a clock was ahead earlier: until that time, changes in " +
			"these shards get that date, and deleted files are kept (docs/runbook/clock-wrong.md)",
	}
}
