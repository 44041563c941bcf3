package repair

import (
	"cmp"
	"fmt"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/clusterfacts"
	"eggsfs/wire"
)

// domainLimit returns how many blocks of a rewritten span may be in one failure domain: as many as its parity makes up
// for, or more if the cluster's disks allow nothing better. Disks that are down or full count, so that a rewrite
// during an outage fails instead of crowding the span.
func (p *Placement) domainLimit(facts *wire.Facts, t client.SpanTarget) int {
	nodes := make(map[uint64]*wire.NodeFact)
	for _, n := range facts.GetNodes() {
		nodes[n.Id] = n
	}
	domains := make(map[eggs.DiskID]string) // of the disks of the class that may take blocks, now or later
	for id, d := range p.disks {
		if hasClass(d.Class, t.Class) {
			domains[id] = d.Domain
		}
	}
	leaving := clusterfacts.LeavingDisks(facts)
	for _, d := range facts.GetDisks() {
		switch id := eggs.DiskID(d.Id); {
		case d.NoWrite || leaving[id] != clusterfacts.Stays:
			delete(domains, id)
		case p.disks[id] == nil && hasClass(d.Class, t.Class):
			domains[id] = cmp.Or(nodes[d.Node].GetDomain(), eggs.NodeID(d.Node).String())
		}
	}
	disks := make(map[string]int)
	for _, domain := range domains {
		disks[domain]++
	}
	return max(int(t.Parity.P), FewestPerDomain(disks, t.Parity.Blocks()))
}

// hasClass reports whether a disk is of the storage class that a policy asks for.
func hasClass(disk uint32, wanted uint8) bool {
	return wanted == eggs.ClassAny || uint8(disk) == wanted
}

// checkFits fails with Kind NoSpace unless the disks that take blocks now can hold a span with at most perDomain blocks
// in each failure domain.
func (p *Placement) checkFits(t client.SpanTarget, perDomain int) error {
	disks, usable := make(map[string]int), 0
	for _, d := range p.open {
		if d.Free >= uint64(t.BlockSize()) && hasClass(d.Class, t.Class) {
			if disks[d.Domain]++; disks[d.Domain] <= perDomain {
				usable++
			}
		}
	}
	if usable >= t.Parity.Blocks() {
		return nil
	}
	return eggs.E("", eggs.NoSpace, fmt.Sprintf("%s needs %d writable disks, at most %d in each failure domain, "+
		"and there are %d: see 'eggs status'", t.Parity, t.Parity.Blocks(), perDomain, usable))
}

// survivesDomain reports whether a span can be read after the loss of any one failure domain.
func (p *Placement) survivesDomain(s *client.BlockSpan) bool {
	_, most, _ := p.balance(s)
	return most <= int(s.Parity.P)
}
