package mesh

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	// FullMesh is how many metadata nodes are all connected to each other. Most of so few share a group anyway.
	FullMesh = 16
	// relays is how many working relays a node has. With two, the failure of one delays no news.
	relays = 2
	// maxRelays bounds the relays of a node that reaches none.
	maxRelays = 16
	// metadataClocks is how many clocks a metadata node asks at least, so that a few wrong ones are outvoted.
	metadataClocks = 8
	// storageClocks is how many clocks a storage node asks: enough to tell which one is wrong, if one is.
	storageClocks = 3
)

// Member is a node of the cluster.
type Member struct {
	Meta  bool // it has the role meta
	Alive bool // according to gossip
}

// Input is what a node knows of the cluster.
type Input struct {
	Self    eggs.NodeID
	Members map[eggs.NodeID]Member // with Self
	Groups  []*wire.PutReplicas    // none while the node has no facts
	Failed  []eggs.NodeID          // present relays that do not work
}

// Plan names the nodes that a node talks to.
type Plan struct {
	Metadata bool // the node is a metadata node

	Peers, Witnesses, Relays []eggs.NodeID // as in raftgroup.Mesh

	// Clocks are the nodes whose clocks it asks. The value is true for a metadata node, which may lead.
	Clocks map[eggs.NodeID]bool
}

// New makes a node's plan.
func New(in Input) Plan {
	holds, shares, coordinator := in.replicas()
	var metadata, storage []eggs.NodeID
	for _, id := range in.ranked() {
		if in.Members[id].Meta || holds[id] {
			metadata = append(metadata, id)
		} else {
			storage = append(storage, id)
		}
	}
	among := func(set map[eggs.NodeID]bool) []eggs.NodeID {
		return slices.DeleteFunc(slices.Clone(metadata), func(id eggs.NodeID) bool { return !set[id] })
	}
	p := Plan{Metadata: in.Members[in.Self].Meta || holds[in.Self], Clocks: map[eggs.NodeID]bool{}}
	mates := among(shares)
	switch {
	case !p.Metadata && len(metadata) == 0: // without facts it can't know which nodes keep replicas against their role
		p.Relays = storage
	case !p.Metadata:
		p.Relays = in.pickRelays(metadata)
	case len(metadata) < FullMesh:
		p.Peers, p.Witnesses, mates = metadata, metadata, metadata
	case len(coordinator) == 0:
		p.Relays = in.pickRelays(metadata)
	case coordinator[in.Self]:
		p.Peers, p.Witnesses = metadata, among(coordinator)
	default:
		p.Peers, p.Relays = slices.Concat(mates, among(coordinator)), in.pickRelays(among(coordinator))
	}
	for _, id := range mates {
		p.Clocks[id] = true
	}
	want := storageClocks
	if p.Metadata {
		want = metadataClocks
	} else if len(metadata) >= storageClocks || len(in.Groups) == 0 {
		storage = nil // a connection to one would outlast the moment in which a metadata node is missing
	}
	for i, id := range slices.Concat(metadata, storage) {
		if len(p.Clocks) < want && in.Members[id].Alive {
			p.Clocks[id] = i < len(metadata)
		}
	}
	return p
}

// replicas returns the nodes that hold any replica, those that share a group with Self, and those of the coordinator.
func (in *Input) replicas() (holds, shares, coordinator map[eggs.NodeID]bool) {
	holds, shares, coordinator = map[eggs.NodeID]bool{}, map[eggs.NodeID]bool{}, map[eggs.NodeID]bool{}
	for _, g := range in.Groups {
		members := slices.Concat(g.Voters, g.Learners, g.Leaving)
		ours := slices.Contains(members, uint64(in.Self))
		for _, m := range members {
			id := eggs.NodeID(m)
			holds[id] = true
			if ours {
				shares[id] = true
			}
			if g.Group == uint32(eggs.CDCGroup) {
				coordinator[id] = true
			}
		}
	}
	return holds, shares, coordinator
}

// ranked returns the other members, the living first. Each node has an order of its own, in which a change of the
// members moves no other node (rendezvous hashing).
func (in *Input) ranked() []eggs.NodeID {
	var alive, dead []eggs.NodeID
	for id, m := range in.Members {
		switch {
		case id == in.Self:
		case m.Alive:
			alive = append(alive, id)
		default:
			dead = append(dead, id)
		}
	}
	self := mix(uint64(in.Self))
	byRank := func(a, b eggs.NodeID) int { return cmp.Compare(mix(self^uint64(a)), mix(self^uint64(b))) }
	slices.SortFunc(alive, byRank)
	slices.SortFunc(dead, byRank)
	return append(alive, dead...)
}

// mix spreads the bits of x. Different numbers give different results.
func mix(x uint64) uint64 {
	const odd = 0x9e3779b97f4a7c15
	for range 3 {
		x = (x ^ x>>32) * odd
	}
	return x
}

// pickRelays returns the first candidates, up to the second that has not failed. The failed ones stay connected, so
// that their return is noticed.
func (in *Input) pickRelays(candidates []eggs.NodeID) []eggs.NodeID {
	working, n := 0, 0
	for ; n < min(len(candidates), maxRelays) && working < relays; n++ {
		if !slices.Contains(in.Failed, candidates[n]) {
			working++
		}
	}
	return candidates[:n]
}
