package mesh

import (
	"slices"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// cluster returns living nodes from 1 on, of which the first hold three replicas of each group.
func cluster(metadata, nodes int) Input {
	in := Input{Members: map[eggs.NodeID]Member{}}
	for i := range nodes {
		in.Members[eggs.NodeID(i+1)] = Member{Meta: i < metadata, Alive: true}
	}
	for g := range eggs.Groups {
		r := &wire.PutReplicas{Group: uint32(g)}
		for i := range min(3, metadata) {
			r.Voters = append(r.Voters, uint64((g+i)%metadata+1))
		}
		in.Groups = append(in.Groups, r)
	}
	return in
}

func planOf(in Input, self eggs.NodeID) Plan {
	in.Self = self
	return New(in)
}

// TestSeparateNodes: what a node dials and asks does not depend on the number of storage nodes, and they spread evenly
// over the relays.
func TestSeparateNodes(t *testing.T) {
	const metadata = 5
	for _, nodes := range []int{9, 200, 1000} {
		in, served := cluster(metadata, nodes), map[eggs.NodeID]int{}
		if p := planOf(in, 1); len(p.Peers) != metadata-1 || len(p.Relays) != 0 || len(p.Clocks) != metadataClocks {
			t.Errorf("a metadata node of %d nodes: %+v", nodes, p)
		}
		for id := metadata + 1; id <= min(nodes, 200); id++ {
			p := planOf(in, eggs.NodeID(id))
			if len(p.Peers) != 0 || len(p.Relays) != relays || len(p.Clocks) != storageClocks || p.Metadata {
				t.Fatalf("a storage node of %d nodes: %+v", nodes, p)
			}
			for _, r := range p.Relays {
				served[r]++
			}
		}
		for r, n := range served {
			if r > metadata || n > 200*relays/metadata*3/2 {
				t.Errorf("node %d is the relay of %d nodes", r, n)
			}
		}
	}
}

// TestManyMetadataNodes: each is connected to those with which it shares a group and asks their clocks, and its relays
// are connected to all leaders.
func TestManyMetadataNodes(t *testing.T) {
	in := cluster(100, 100)
	coordinator := in.Groups[eggs.CDCGroup].Voters
	for id := range in.Members {
		p := planOf(in, id)
		if slices.Contains(coordinator, uint64(id)) {
			if len(p.Peers) != 99 || len(p.Witnesses) != 2 || len(p.Relays) != 0 {
				t.Fatalf("node %d of the coordinator: %+v", id, p)
			}
		} else if len(p.Peers) > 4+len(coordinator) || len(p.Relays) != relays ||
			!slices.Contains(coordinator, uint64(p.Relays[0])) || !slices.Contains(coordinator, uint64(p.Relays[1])) {
			t.Fatalf("node %d: %+v", id, p)
		}
		for _, g := range in.Groups {
			for _, v := range g.Voters {
				mate := eggs.NodeID(v)
				linked := slices.Contains(p.Peers, mate) && p.Clocks[mate]
				if mate != id && slices.Contains(g.Voters, uint64(id)) && !linked {
					t.Fatalf("node %d shares group %d with %d: %+v", id, g.Group, v, p)
				}
			}
		}
	}
}

// TestRelays: a relay that fails gets a substitute and stays connected; one that is dead is replaced.
func TestRelays(t *testing.T) {
	in := cluster(5, 6)
	first := planOf(in, 6).Relays
	in.Failed = first[:1]
	more := planOf(in, 6).Relays
	if len(more) != 3 || !slices.Equal(more[:2], first) {
		t.Fatalf("relays %v, and %v after the first has failed", first, more)
	}
	in.Members[first[0]] = Member{Meta: true}
	if got := planOf(in, 6).Relays; !slices.Equal(got, more[1:]) {
		t.Errorf("relays %v after the first of %v has died", got, more)
	}
}

// TestReplicasWithoutRole: a first node without the role meta holds all replicas, and others must find it.
func TestReplicasWithoutRole(t *testing.T) {
	in := cluster(1, 10)
	in.Members[1] = Member{Alive: true}
	if p := planOf(in, 5); !slices.Equal(p.Relays, []eggs.NodeID{1}) || !p.Clocks[1] || !planOf(in, 1).Metadata {
		t.Errorf("with facts: %+v", p)
	}
	in.Groups = nil
	if p := planOf(in, 5); !slices.Contains(p.Relays, 1) {
		t.Errorf("without facts: %+v", p)
	}
}
