package safety

import (
	"hash/fnv"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Topology is what the classes depend on outside of a shard. It is not changed once it is made.
type Topology struct {
	Nodes  map[eggs.DiskID]eggs.NodeID // the node of each disk, served or not
	Parity uint8                       // the fewest parity blocks in the default policy, at most FullParity
	Down   []eggs.DiskID               // disks that no node serves and that may come back, sorted
	Gone   []eggs.DiskID               // those that are GivenUp, sorted

	Leaving map[eggs.DiskID]bool // disks that are draining, replaced or retired

	Domains map[eggs.NodeID]uint64 // see Place.Domain
	Digest  uint64                 // of the places of all disks; 0: unknown
}

// GivenUp reports whether an operator has retired a disk. Nothing else makes a disk lost: any other disk may return,
// however long it has been away, and even if a new disk has its path (docs/adr/0070).
func GivenUp(d *wire.DiskFact) bool { return d.GetRetired() }

// NewTopology reads the cluster's facts and one node's routes. A retired disk that a node serves can be read, so it is
// not gone.
func NewTopology(facts *wire.Facts, routes *wire.Routes) Topology {
	t := Topology{Nodes: make(map[eggs.DiskID]eggs.NodeID, len(facts.GetDisks()))}
	t.Domains = make(map[eggs.NodeID]uint64, len(routes.GetNodes()))
	t.Leaving = map[eggs.DiskID]bool{}
	alive, served := map[uint64]bool{}, map[uint64]bool{}
	for _, n := range routes.GetNodes() {
		alive[n.Id] = n.Alive
		t.setDomain(eggs.NodeID(n.Id), n.Domain)
	}
	for _, n := range facts.GetNodes() {
		t.setDomain(eggs.NodeID(n.Id), n.Domain)
	}
	for _, d := range routes.GetDisks() {
		t.Nodes[eggs.DiskID(d.Id)] = eggs.NodeID(d.Node)
		served[d.Id] = served[d.Id] || alive[d.Node]
	}
	for _, d := range facts.GetDisks() {
		id := eggs.DiskID(d.Id)
		t.Nodes[id] = eggs.NodeID(d.Node) // all nodes agree on the facts, also while a disk moves
		if d.Draining || d.Replaced || GivenUp(d) {
			t.Leaving[id] = true
		}
		switch {
		case served[d.Id]:
		case GivenUp(d):
			t.Gone = append(t.Gone, id)
		default:
			t.Down = append(t.Down, id)
		}
	}
	for disk, node := range t.Nodes {
		t.Digest += mix(mix(mix(uint64(disk))+uint64(node)) + t.Domains[node])
	}
	slices.Sort(t.Down)
	slices.Sort(t.Gone)
	if classes := routes.GetDefaultSpans().GetClasses(); len(classes) > 0 {
		t.Parity = FullParity
		for _, c := range classes {
			t.Parity = min(t.Parity, uint8(c.P))
		}
	}
	return t
}

// setDomain notes the name of a node's failure domain, which by default is the node's id.
func (t Topology) setDomain(node eggs.NodeID, name string) {
	switch name {
	case "":
	case node.String():
		delete(t.Domains, node)
	default:
		h := fnv.New64a()
		h.Write([]byte(name))
		t.Domains[node] = max(h.Sum64(), 1)
	}
}

// mix spreads each bit of x over the result.
func mix(x uint64) uint64 {
	const odd = 0x9e3779b97f4a7c15
	x = (x ^ x>>32) * odd
	x = (x ^ x>>32) * odd
	return x ^ x>>32
}

// Place returns where a disk is.
func (t Topology) Place(disk eggs.DiskID) Place {
	node := t.Nodes[disk]
	return Place{Node: node, Domain: t.Domains[node]}
}

// oneNodeDown reports whether disks are down, and all are of one node.
func (t Topology) oneNodeDown() bool {
	if len(t.Down) == 0 {
		return false
	}
	node := t.Nodes[t.Down[0]]
	return node != 0 && !slices.ContainsFunc(t.Down, func(d eggs.DiskID) bool { return t.Nodes[d] != node })
}

// State returns the state of a block on a disk. damaged says whether its shard has marked it.
func (t Topology) State(disk eggs.DiskID, damaged bool) State {
	if damaged {
		return Damaged
	}
	if _, gone := slices.BinarySearch(t.Gone, disk); gone {
		return Gone
	}
	if _, down := slices.BinarySearch(t.Down, disk); down {
		return Down
	}
	return Good
}

// Query returns the query that counts the first page of a shard with t's missing disks.
func (t Topology) Query(limit uint32) *wire.CountSafety {
	q := &wire.CountSafety{Limit: limit}
	for _, d := range t.Down {
		q.Down = append(q.Down, uint64(d))
	}
	for _, d := range t.Gone {
		q.Gone = append(q.Gone, uint64(d))
	}
	return q
}

func (t Topology) sameMissing(other Topology) bool {
	return slices.Equal(t.Down, other.Down) && slices.Equal(t.Gone, other.Gone)
}
