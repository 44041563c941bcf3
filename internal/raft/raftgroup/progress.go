package raftgroup

import (
	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// memberProgress is how far a member has stored the log, according to its answers.
type memberProgress struct {
	node  eggs.NodeID
	term  uint64 // in which it said so
	match uint64
	seen  uint64 // match at the last check for stuck replication
}

// noteAppended learns from a follower's answer how far it has stored the log.
func (g *Group) noteAppended(
	n eggs.NodeID, a *raft.AppendEntriesRequest, x *raft.AppendEntriesResponse,
) {
	if x.Success {
		g.noteMatch(n, a.Term, a.PrevLogEntry+uint64(len(a.Entries)))
	}
}

// noteMatch records that a member has stored the log up to match.
func (g *Group) noteMatch(n eggs.NodeID, term, match uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.receivers) > 0 {
		g.noteReceiver(n, term, match)
	}
	for i := range g.progress {
		p := &g.progress[i]
		if p.node != n {
			continue
		}
		if term > p.term {
			p.term, p.match, p.seen = term, match, 0
		} else if term == p.term {
			p.match = max(p.match, match)
		}
		return
	}
	g.progress = append(g.progress, memberProgress{node: n, term: term, match: match})
}

// matched returns how far a member has stored our log, in the term in which this node leads.
func (g *Group) matched(n eggs.NodeID, term uint64) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.progress {
		if p := &g.progress[i]; p.node == n && p.term == term {
			return p.match
		}
	}
	return 0
}

// Lag returns how many entries of our log a member may lack. It is meant for the leader. On another node, and
// for a node that is no member, it is all of them.
func (g *Group) Lag(node eggs.NodeID) uint64 {
	l := g.leadership.Load()
	if l == nil {
		return g.raft.LastIndex()
	}
	return g.lag(node, l)
}

func (g *Group) lag(node eggs.NodeID, l *leadership) uint64 {
	last := g.raft.LastIndex()
	if node == g.host.cfg.Node {
		return 0
	}
	return last - min(last, g.matched(node, l.term))
}

// stalled reports whether n lacks entries and got none since the last call.
func (g *Group) stalled(n eggs.NodeID, term, last uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.progress {
		p := &g.progress[i]
		if p.node == n && p.term == term {
			same := p.seen == p.match
			p.seen = p.match
			return same && p.match < last
		}
	}
	g.progress = append(g.progress, memberProgress{node: n, term: term})
	return false
}
