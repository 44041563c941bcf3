package raftgroup

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// failover is the state of a group of ours that has no leader.
//
// Its candidates have an order, which spreads the groups evenly over them. The first stands for election at
// once, each other one a Timers.Turn after the one before it. A term that rises shows that a node has campaigned.
// Then all wait, twice as long each time, and the order begins with the next candidate. So one node campaigns at a
// time, although no node asks another. A node that refused a candidate, since its own log is longer, campaigns without
// waiting for its turn.
type failover struct {
	since     int64  // when the first candidate may campaign; 0: there is a leader
	term      uint64 // as last seen
	tries     int    // how often the term rose
	refusedAt int64  // when we refused a candidate since our log is longer; 0: not since the last try
}

// runFailover takes one group over if it has no leader and it is this node's turn. It returns when it wants
// to be called again, or 0.
func (mon *monitor) runFailover(g *Group, now int64) int64 {
	v := &mon.failovers[g.id]
	if g.raft.State() == raft.Leader || g.Stopped() != nil {
		*v = failover{}
		return 0
	}
	row := mon.host.leaders.get(g.id)
	var candidates []eggs.NodeID
	var grace time.Duration
	var at int64
	if row.node != 0 && row.node != mon.host.cfg.Node {
		candidates, at = mon.takeoverCandidates(g, row.node, now)
	} else {
		candidates, grace = mon.startCandidates(g)
	}
	if len(candidates) == 0 {
		*v = failover{}
		if !slices.Contains(mon.downs, row.node) { // it has a leader
			g.hasLongerLog.Store(false)
		}
		return at
	}
	if term := g.raft.CurrentTerm(); v.since == 0 {
		v.since, v.term = max(now, g.campaignAfter.Load()), term
	} else if term != v.term {
		v.term = term
		v.backOff(now, mon.turnAmong(candidates))
	}
	if g.hasLongerLog.Swap(false) {
		v.refusedAt = now
	}
	return mon.campaignInTurn(g, row.node, candidates, now, grace)
}

// maxDoublings bounds how often the time between two elections doubles.
const maxDoublings = 4 // of the time to wait for an election

// backOff begins a new round of turns, after a node has campaigned.
func (v *failover) backOff(now int64, turn time.Duration) {
	v.since = now + int64(turn)<<min(v.tries, maxDoublings)
	v.tries++
	v.refusedAt = 0
}

// campaignInTurn stands for election if it is our turn, and returns when it will be.
func (mon *monitor) campaignInTurn(
	g *Group, from eggs.NodeID, candidates []eggs.NodeID, now int64, grace time.Duration,
) int64 {
	v, n := &mon.failovers[g.id], len(candidates)
	us := slices.Index(candidates, mon.host.cfg.Node)
	if us < 0 {
		return 0
	}
	rank := ((us-v.tries)%n + n) % n
	turn := mon.turnAmong(candidates)
	due := v.since + int64(grace) + int64(rank)*int64(turn)<<min(v.tries, maxDoublings)
	if v.refusedAt != 0 {
		soon := v.refusedAt
		if n > 2 { // others may have refused, too: they campaign one after the other
			soon += int64(us) * int64(turn) / 8
		}
		due = min(due, soon)
	}
	if now < due {
		return due
	}
	if mon.log.stalled.Load() > 0 { // raft would campaign after the stall, against the leader of that time
		return 0
	}
	if !mon.tablesAreFresh(candidates, now) { // another node may know a leader that we do not
		return now + int64(mon.host.cfg.Timers.Ping)
	}
	mon.campaign(g, from, now)
	v.backOff(now, turn)
	return v.since
}

// takeoverCandidates returns the nodes that may take a group over from a leader, in order: none unless a
// majority of the voters reports the leader down. Slow nodes and draining ones come last.
func (mon *monitor) takeoverCandidates(g *Group, leader eggs.NodeID, now int64) ([]eggs.NodeID, int64) {
	if !slices.Contains(mon.downs, leader) {
		return nil, 0
	}
	p := mon.peer(leader)
	if p == nil {
		return nil, 0
	}
	m := g.members()
	if !m.votes {
		return nil, 0
	}
	p.mu.Lock()
	after := p.takeover.after
	p.mu.Unlock()
	if now < after {
		return nil, after
	}
	agree := 0
	for _, v := range m.voters {
		if mon.reportsDown(v, leader) {
			agree++
		}
	}
	if agree < m.quorum() {
		return nil, 0
	}
	return mon.byFitness(takeoverOrder(g.id, m.voters, leader, mon.downs)), 0
}

// takeoverOrder is the order in which the voters of a group take over from a leader. It begins with another
// node for every few groups, so that the groups of one dead node go to all survivors alike.
//
// The order is made with all voters, and those that are down are then left out. When two nodes die at one
// time, not every survivor knows of both at once. The ones that do must find the same first candidate as the
// others.
func takeoverOrder(g eggs.GroupID, voters []eggs.NodeID, leader eggs.NodeID, downs []eggs.NodeID) []eggs.NodeID {
	others := slices.DeleteFunc(slices.Clone(voters), func(v eggs.NodeID) bool { return v == leader })
	others = rotate(others, int(g)/len(voters))
	return slices.DeleteFunc(others, func(v eggs.NodeID) bool { return slices.Contains(downs, v) })
}

// startCandidates returns the nodes that may lead a group without a known leader, as at a start, the
// preferred one first. There are none without a majority. While some voters are missing, the candidates wait
// for them for a grace time.
func (mon *monitor) startCandidates(g *Group) ([]eggs.NodeID, time.Duration) {
	m := g.members()
	if !m.votes {
		return nil, 0
	}
	present := 0
	var able []eggs.NodeID
	first := mon.host.preferred(g.id, m)
	for i := range m.voters {
		n := m.voters[(first+i)%len(m.voters)]
		if mon.inContact(n) {
			present++
		}
		if !slices.Contains(mon.downs, n) {
			able = append(able, n)
		}
	}
	able = mon.byFitness(able)
	switch {
	case present < m.quorum():
		return nil, 0
	case present < len(m.voters):
		return able, mon.host.cfg.Timers.Grace
	}
	return able, 0
}

func (mon *monitor) isDraining(n eggs.NodeID) bool {
	if n == mon.host.cfg.Node {
		return mon.host.givesLeadershipsAway()
	}
	p := mon.peer(n)
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.says.draining
}

func rotate(ns []eggs.NodeID, by int) []eggs.NodeID {
	if len(ns) == 0 {
		return nil
	}
	by %= len(ns)
	return append(append(make([]eggs.NodeID, 0, len(ns)), ns[by:]...), ns[:by]...)
}

// campaign makes our raft stand for election. from is the leader that is down, or 0.
func (mon *monitor) campaign(g *Group, from eggs.NodeID, now int64) {
	mon.host.counters.stood.Add(1)
	mon.host.log.Debug("standing for election", "group", g.id, "from", from)
	// raft ignores TimeoutNow while it is a candidate, and would not try
	// again for Timers.Raft.
	if g.raft.State() == raft.Candidate && g.raft.LastIndex() > 0 {
		g.inject(&raft.RequestVoteRequest{
			ProtocolVersion: raft.ProtocolVersionMax,
			Term:            g.raft.CurrentTerm() + 1,
		})
	}
	g.inject(&raft.TimeoutNowRequest{RPCHeader: newRaftName(mon.host.cfg.Node).header})
	if from == 0 {
		return
	}
	p := mon.peer(from)
	if p == nil {
		return
	}
	p.mu.Lock()
	first := !p.takeover.logged
	p.takeover.logged = true
	p.mu.Unlock()
	if first {
		mon.host.cfg.Event("warn", fmt.Sprintf("node %s is down, taking its groups over", from))
	}
}

// inject hands raft a request of our own, in order with those of peers. If the queue is full, it is dropped:
// the next turn comes soon.
func (g *Group) inject(cmd any) {
	select {
	case g.trans.consumer <- raft.RPC{Command: cmd, RespChan: make(chan raft.RPCResponse, 1)}:
	default:
	}
}

// noteVote inspects our answer to a request for a vote. A candidate whose log is shorter than ours can't win
// if other voters are like us. So this node then campaigns itself, without waiting for its turn.
func (g *Group) noteVote(cmd, answer any) {
	v, ok := cmd.(*raft.RequestVoteRequest)
	if !ok || !v.LeadershipTransfer {
		return
	}
	x, ok := answer.(*raft.RequestVoteResponse)
	if ok && !x.Granted && x.Term == v.Term && v.LastLogIndex < g.raft.LastIndex() {
		g.hasLongerLog.Store(true)
		g.host.monitor.nudge()
	}
}
