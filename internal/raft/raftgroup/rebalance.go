package raftgroup

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
)

// closeEnough is how many entries a follower may lack for a transfer to begin: about what it stores in a few
// milliseconds.
const closeEnough = 1024

// Prefer says which node should lead each group, by group. For 0, or a node that is no voter, the order of
// ids decides. All nodes should get the same list.
func (h *Host) Prefer(leaders []eggs.NodeID) {
	changed := false
	for g, n := range leaders[:min(len(leaders), eggs.Groups)] {
		changed = h.preferredLeaders[g].Swap(uint64(n)) != uint64(n) || changed
	}
	if changed {
		h.monitor.nudge()
	}
}

// preferred returns the index among the voters of the node that should lead the group: the one that Prefer
// named, or else one by the group's number. With the same voters everywhere, each node then leads the same
// number of groups, give or take one. It is -1 without voters.
func (h *Host) preferred(g eggs.GroupID, m *members) int {
	if len(m.voters) == 0 {
		return -1
	}
	if i := slices.Index(m.voters, eggs.NodeID(h.preferredLeaders[g].Load())); i >= 0 {
		return i
	}
	return int(g) % len(m.voters)
}

// rebalance moves leaderships back to their preferred nodes, and resumes replication that got stuck.
func (mon *monitor) rebalance(now int64) {
	h := mon.host
	moves := 0
	for _, g := range h.Groups() {
		if g.moving.Load() {
			moves++
		}
	}
	for _, g := range h.Groups() {
		l := g.leadership.Load()
		if l == nil || !l.isReady() {
			continue
		}
		m := g.members()
		if moves < maxMoves && mon.moveToPreferred(g, l, m, now) {
			moves++
		}
		mon.resumeReplication(g, l, m, now)
	}
}

// moveToPreferred starts to move a leadership to its preferred node, and reports whether it did.
func (mon *monitor) moveToPreferred(g *Group, l *leadership, m *members, now int64) bool {
	h := mon.host
	if len(m.voters) == 0 {
		return false
	}
	to := mon.bestLeader(g, m, now)
	if to == h.cfg.Node || now < g.watch.moveAfter || h.givesLeadershipsAway() ||
		!mon.mayLead(to, now) || g.lag(to, l) > closeEnough || g.hasLargeReceiver(now) || g.moving.Swap(true) {
		return false
	}
	g.watch.moveAfter = now + int64(moveAgain)
	go func() {
		defer g.moving.Store(false)
		ctx, cancel := context.WithTimeout(h.ctx, 2*transferTime)
		defer cancel()
		if err := g.Transfer(ctx, to); err != nil {
			h.log.Debug("leadership did not move", "group", g.id, "to", to, "err", err)
		} else {
			h.counters.moved.Add(1)
		}
	}()
	return true
}

// bestLeader returns the voter to which this node's leadership of a group should move. That is the preferred one,
// unless this node is slow and another one is not.
func (mon *monitor) bestLeader(g *Group, m *members, now int64) eggs.NodeID {
	h := mon.host
	preferred := m.voters[h.preferred(g.id, m)]
	if !mon.slow.Load() {
		return preferred
	}
	for _, n := range append([]eggs.NodeID{preferred}, takeoverOrder(g.id, m.voters, h.cfg.Node, mon.downs)...) {
		p := mon.peer(n)
		// A node of 0.10 finds none far, and would move the leadership back.
		isFaster := p != nil && p.speed.findsUsFar.Load() && !p.speed.saysSlow.Load()
		if isFaster && mon.mayLead(n, now) {
			return n
		}
	}
	return preferred
}

// moveAgain is the least time between two attempts to move one leadership.
const moveAgain = 5 * time.Second

// mayLead reports whether leaderships may move to n: it accepts some, is no slower than this node, and has been in
// contact for a while. That is longer for a node that fell silent several times.
func (mon *monitor) mayLead(n eggs.NodeID, now int64) bool {
	p := mon.peer(n)
	if p == nil || !p.contact() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	mayTurnOutSlow := mon.links.isFar(p.speed.trips.recent[0]) && now-p.since < int64(verdictTime)
	isSlow := p.speed.saysSlow.Load() || mayTurnOutSlow
	if isSlow && !mon.slow.Load() {
		return false
	}
	return !p.says.draining && now-p.since > int64(mon.host.cfg.Timers.Stabilize+p.flaps.trustDelay())
}

// resumeReplication proposes an empty entry when a member in contact lacks entries and got none for a while.
// After a lost connection raft resumes only when there is a new entry, or after Timers.Commit.
func (mon *monitor) resumeReplication(g *Group, l *leadership, m *members, now int64) {
	last := g.raft.LastIndex()
	stuck := false
	check := func(n eggs.NodeID) {
		if n != mon.host.cfg.Node && g.stalled(n, l.term, last) && mon.inContact(n) {
			stuck = true
		}
	}
	for _, n := range m.voters {
		check(n)
	}
	for _, n := range m.learners {
		check(n)
	}
	if !stuck {
		g.watch.stuckWait = 0
		return
	}
	// The target of a transfer must have all entries. Without this one it would depose the leader, and lose.
	if now < g.watch.stuckAfter || g.moving.Load() || g.paused.Load() != nil {
		return
	}
	g.watch.stuckWait = min(max(2*g.watch.stuckWait, checkInterval), 16*checkInterval)
	g.watch.stuckAfter = now + int64(g.watch.stuckWait)
	mon.host.counters.unstuck.Add(1)
	go g.proposeEmpty(l)
}
