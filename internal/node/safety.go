package node

import (
	"context"
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// topologyOf is a topology with what it was made from.
type topologyOf struct {
	routes *wire.Routes
	facts  uint64 // version
	safety.Topology
}

// Topology returns the disks as this node sees them now. It is cheap while routes and facts stay the same.
func (r *router) Topology() safety.Topology {
	routes, facts := r.Routes(), r.Facts()
	t := r.topology.Load()
	if t == nil || t.routes != routes || t.facts != facts.Version {
		t = &topologyOf{routes, facts.Version, safety.NewTopology(facts, routes)}
		r.topology.Store(t)
	}
	return t.Topology
}

// ledShards implements safety.Shards.
type ledShards struct{ n *Node }

func (s ledShards) Topology() safety.Topology { return s.n.router.Topology() }

func (s ledShards) CountSafety(id eggs.ShardID, q *wire.CountSafety) *wire.SafetyPage {
	shard := s.n.replicas.hosted(id)
	if shard == nil || !s.n.replicas.leads(id) || s.n.writes() < wire.SafetyVersion {
		return nil
	}
	return shard.CountSafety(q)
}

func (s ledShards) AssessSpans(ctx context.Context, id eggs.ShardID) error {
	_, err := s.n.client.Shard(ctx, id, &wire.Verb{Verb: &wire.Verb_AssessSpans{AssessSpans: &wire.AssessSpans{}}})
	return err
}

// fileSafety counts the unsafe files of the shards that this node leads. It returns nil below protocol 7.
func (n *Node) fileSafety() *wire.Safety {
	if n.writes() < wire.SafetyVersion {
		return nil
	}
	// A report moves from a shard to the scheduler, then into the shard's index. Reading in that order can't miss it.
	pending := uint64(0)
	for i := range n.replicas.shards {
		if shard := n.replicas.shards[i].Load(); shard != nil {
			pending += shard.Reported()
		}
	}
	pending += n.repair.scheduler.Unverified()
	s := n.safety.Report()
	s.Reported = max(s.Reported, pending)
	return s
}

// safetyProblems reports the damaged files of the shards that a node leads. It is for clients older than protocol 7,
// which ignore NodeStatus.Safety and would call the cluster healthy. Newer ones drop these sentences.
func safetyProblems(me string, s *wire.Safety) (all []*wire.Problem) {
	for _, c := range safety.Shown {
		files := safety.Tally(s, c.Bit).GetFiles()
		if files > 0 && c.Bit&(safety.Lost|safety.Unavailable|safety.Degraded) != 0 {
			all = append(all, &wire.Problem{
				What:        fmt.Sprintf("the shards that node %s leads have %s files: %d", me, c.Name, files),
				Doing:       "a newer 'eggs status' and the status page show the totals and what to do",
				Unavailable: !c.Bit.Readable(),
			})
		}
	}
	return all
}
