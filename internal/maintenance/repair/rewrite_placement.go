package repair

import (
	"cmp"
	"fmt"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// domainLimit returns how many blocks of a rewritten span may be in one failure domain: as many as its parity makes up
// for, or more if the cluster's disks allow nothing better. Disks that are down or full count, so that a rewrite
// during an outage fails instead of crowding the span.
func (p *Placement) domainLimit(facts *wire.Facts, t client.SpanTarget) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fewests == nil || p.facts != facts {
		p.facts, p.fewests = facts, make(map[classWidth]int)
	}
	key := classWidth{t.Class, t.Parity.Blocks()}
	if p.fewests[key] == 0 {
		p.fewests[key] = FewestPerDomain(p.memberDisks(facts, t.Class), key.blocks)
	}
	return max(int(t.Parity.P), p.fewests[key])
}

// classWidth is what the fewest blocks per failure domain depend on.
type classWidth struct {
	class  uint8
	blocks int
}

// memberDisks counts the disks of a class that may take blocks, now or later, by failure domain.
func (p *Placement) memberDisks(facts *wire.Facts, class uint8) map[string]int {
	nodes := make(map[uint64]*wire.NodeFact)
	for _, n := range facts.GetNodes() {
		nodes[n.Id] = n
	}
	domains := make(map[eggs.DiskID]string)
	for d := range p.table.All() {
		if hasClass(d.Class, class) {
			domains[eggs.DiskID(d.Id)] = d.Domain
		}
	}
	leaving := clusterfacts.LeavingDisks(facts)
	for _, d := range facts.GetDisks() {
		switch id := eggs.DiskID(d.Id); {
		case d.NoWrite || leaving[id] != clusterfacts.Stays:
			delete(domains, id)
		case p.table.Disk(id) == nil && hasClass(d.Class, class):
			domains[id] = cmp.Or(nodes[d.Node].GetDomain(), eggs.NodeID(d.Node).String())
		}
	}
	disks := make(map[string]int)
	for _, domain := range domains {
		disks[domain]++
	}
	return disks
}

// hasClass reports whether a disk is of the storage class that a policy asks for.
func hasClass(disk uint32, wanted uint8) bool {
	return wanted == eggs.ClassAny || uint8(disk) == wanted
}

// checkFits fails with Kind NoSpace unless the disks that take blocks now can hold a span with at most perDomain blocks
// in each failure domain.
func (p *Placement) checkFits(t client.SpanTarget, perDomain int) error {
	usable := p.table.Places(t.Parity.Blocks(), perDomain, uint32(t.BlockSize()), t.Class)
	if usable >= t.Parity.Blocks() {
		return nil
	}
	return eggs.E("", eggs.NoSpace, fmt.Sprintf("%s needs %d writable disks, at most %d in each failure domain, "+
		"and there are %d: see 'eggs status'", t.Parity, t.Parity.Blocks(), perDomain, usable))
}

// checkReadable fails if the map and the shard show that too few blocks of a span are left to read it.
func (p *Placement) checkReadable(b *client.BlockSpan) error {
	good := 0
	for _, block := range b.Blocks {
		if p.table.Alive(eggs.DiskID(block.Disk)) && !slices.Contains(b.Damaged, block.Block) {
			good++
		}
	}
	if good >= int(b.Parity.D) {
		return nil
	}
	return eggs.E("", eggs.Unavailable, fmt.Sprintf("the span at %d needs %d blocks to be read, and %d are intact and "+
		"reachable: see 'eggs status'", b.Offset, b.Parity.D, good))
}

// protections returns the protection of a span now, and with another parity on the best of some candidate disks.
func protections(topology safety.Topology, b *client.BlockSpan, to eggs.Parity, candidates []*wire.RouteDisk) (
	before, after safety.Protection,
) {
	before, after = safety.Protection{Parity: b.Parity, Want: b.Want}, safety.Protection{Parity: to}
	for _, block := range b.Blocks {
		before.Places = append(before.Places, topology.Place(eggs.DiskID(block.Disk)))
	}
	candidates = slices.Clone(candidates)
	inDomain, onNode := make(map[string]int), make(map[uint64]int)
	for range min(to.Blocks(), len(candidates)) { // as evenly as the shard spreads them
		d := slices.MinFunc(candidates, func(a, b *wire.RouteDisk) int {
			return cmp.Or(inDomain[a.Domain]-inDomain[b.Domain], onNode[a.Node]-onNode[b.Node])
		})
		candidates = slices.DeleteFunc(candidates, func(other *wire.RouteDisk) bool { return other == d })
		inDomain[d.Domain]++
		onNode[d.Node]++
		after.Places = append(after.Places, topology.Place(eggs.DiskID(d.Id)))
	}
	return before, after
}

// checkHarmless fails if a span that gains parity would survive the loss of fewer nodes or failure domains than it does
// now. The shard checks the same for the disks that it chooses, but only after the upload.
func checkHarmless(before, after safety.Protection) error {
	if harm := before.HarmOf(after); harm != "" {
		return eggs.E("", eggs.NoSpace, fmt.Sprintf("other files or versions share its blocks, and as %s %s, because "+
			"disks are full or unavailable: see 'eggs status'", after.Parity, harm))
	}
	return nil
}

// survivesDomain reports whether a span can be read after the loss of any one failure domain.
func (p *Placement) survivesDomain(s *client.BlockSpan) bool {
	return p.table.MostInDomain(spanOf(s)) <= int(s.Parity.P)
}
