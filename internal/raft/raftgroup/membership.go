package raftgroup

import (
	"slices"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// members is a group's configuration, the latest one in our log.
type members struct {
	key      *raft.Server // of the configuration that this was made of
	voters   []eggs.NodeID
	learners []eggs.NodeID
	votes    bool // we are a voter
}

func (m *members) quorum() int { return len(m.voters)/2 + 1 }

func (g *Group) configuration() raft.Configuration {
	return g.raft.GetConfiguration().Configuration()
}

// members returns the latest configuration, in the order of node ids. The
// result is shared and must not be changed.
func (g *Group) members() *members {
	c := g.configuration()
	if len(c.Servers) == 0 {
		return &members{}
	}
	// raft makes a new slice of each configuration, so its place names it.
	if m := g.cachedMembers.Load(); m != nil && m.key == &c.Servers[0] {
		return m
	}
	m := &members{key: &c.Servers[0]}
	for _, s := range c.Servers {
		n := nodeOf(s.ID)
		if s.Suffrage == raft.Voter {
			m.voters = append(m.voters, n)
			m.votes = m.votes || n == g.host.cfg.Node
		} else {
			m.learners = append(m.learners, n)
		}
	}
	slices.Sort(m.voters)
	slices.Sort(m.learners)
	g.cachedMembers.Store(m)
	return m
}
