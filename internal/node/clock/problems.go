package clock

import (
	"fmt"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// shardsNamed is how many shards a problem lists, so that it fits a line or two.
const shardsNamed = 8

// Problem reports a wrong clock or, if the clock is right, the shards whose time is ahead of it. It returns nil if
// there is neither. led has the times of the shards that this node leads, by shard, and 0 for the others.
func (c *Clock) Problem(led []eggs.Time) *wire.Problem {
	if p := c.clockProblem(c.Verdict()); p != nil {
		return p
	}
	now, held := c.now()
	if held > clockLimit {
		return c.jumpProblem(held)
	}
	return shardsAhead(c.node, led, now)
}

// jumpProblem reports a forward jump that the node holds back.
func (c *Clock) jumpProblem(held time.Duration) *wire.Problem {
	return &wire.Problem{
		Code: "clock-jumped", Subject: c.node.String()[:8],
		What: fmt.Sprintf("the clock of node %s has jumped ahead by %v", c.node.String()[:8], held.Round(time.Second)),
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
		Code: "shard-time-ahead", Subject: leader.String()[:8],
		What: fmt.Sprintf("the time of shards is ahead of the clock of node %s, at up to %s: shard %s",
			leader.String()[:8], latest.Std().UTC().Format(time.DateTime+" MST"), names),
		Doing: "if that clock is behind, set it. Otherwise a clock was ahead earlier: until that time, changes in " +
			"these shards get that date, and deleted files are kept (docs/runbook/clock-wrong.md)",
	}
}

// clockProblem reports what is wrong with the clocks, nil if nothing is.
func (c *Clock) clockProblem(v Verdict) *wire.Problem {
	me := c.node.String()[:8]
	whileOff := "the node leads nothing, and garbage is kept, until its clock is set right"
	whileUnsure := "garbage is kept until they agree; set the clocks"
	if v.storage {
		whileOff, whileUnsure = "set its clock; the node holds no replicas, so nothing waits for that", "set the clocks"
	}
	switch {
	case v.off && v.by > 0:
		return &wire.Problem{
			Code: "clock-ahead", Subject: me,
			What:  fmt.Sprintf("the clock of node %s is %v ahead of the others'", me, v.by.Round(time.Second)),
			Doing: whileOff,
		}
	case v.off:
		return &wire.Problem{
			Code: "clock-behind", Subject: me,
			What:  fmt.Sprintf("the clock of node %s is %v behind the others'", me, (-v.by).Round(time.Second)),
			Doing: whileOff,
		}
	case v.unsure:
		return &wire.Problem{
			Code: "clocks-differ", Subject: me,
			What: fmt.Sprintf("the clocks of node %s and of others differ by more than %v, and nobody can tell "+
				"whose is wrong", me, clockLimit),
			Doing: whileUnsure,
		}
	}
	return nil
}
