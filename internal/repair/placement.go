package repair

import (
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxAvoid is how many disks are refused at most when a block is moved; a shard takes 1024.
const maxAvoid = 1000

// Placement judges where the blocks of spans are, by one view of the cluster's nodes and disks.
type Placement struct {
	disks map[eggs.DiskID]*wire.RouteDisk
	alive map[uint64]bool   // nodes
	open  []*wire.RouteDisk // disks that can take blocks
}

// NewPlacement reads such a view, and does not change it.
func NewPlacement(r *wire.Routes) *Placement {
	p := &Placement{disks: make(map[eggs.DiskID]*wire.RouteDisk), alive: make(map[uint64]bool)}
	for _, n := range r.GetNodes() {
		p.alive[n.Id] = n.Alive
	}
	for _, d := range r.GetDisks() {
		p.disks[eggs.DiskID(d.Id)] = d
		if d.Writable && p.alive[d.Node] {
			p.open = append(p.open, d)
		}
	}
	return p
}

// domains counts the disks that can take blocks, by failure domain.
func (p *Placement) domains() map[string]int {
	out := make(map[string]int)
	for _, d := range p.open {
		out[d.Domain]++
	}
	return out
}

// domainOf returns the failure domain of a block. An unknown disk is a domain of its own.
func (p *Placement) domainOf(b *wire.Certificate) string {
	if d := p.disks[eggs.DiskID(b.Disk)]; d != nil {
		return d.Domain
	}
	return "disk " + eggs.DiskID(b.Disk).String()
}

// Unbalanced reports whether a failure domain holds more blocks of a span than it must, given the disks that can take
// blocks now.
func (p *Placement) Unbalanced(s *client.BlockSpan) bool {
	_, most, fewest := p.balance(s)
	return most > fewest
}

// balance counts a span's blocks by failure domain, and returns how many the fullest domain must hold at least.
// most is the highest of the counts.
func (p *Placement) balance(s *client.BlockSpan) (counts map[string]int, most, fewest int) {
	counts = make(map[string]int)
	for _, b := range s.Blocks {
		d := p.domainOf(b)
		counts[d]++
		most = max(most, counts[d])
	}
	if most <= 1 {
		return counts, most, 1
	}
	diskCounts := maps.Clone(counts) // blocks that a domain has or could take
	for _, d := range p.open {
		if p.takes(d, s) {
			diskCounts[d.Domain]++
		}
	}
	return counts, most, FewestPerDomain(diskCounts, len(s.Blocks))
}

// takes reports whether a disk could have one more block of a span.
func (p *Placement) takes(d *wire.RouteDisk, s *client.BlockSpan) bool {
	return d.Free >= uint64(s.BlockSize()) && hasClass(d.Class, s.Class()) &&
		!slices.ContainsFunc(s.Blocks, func(b *wire.Certificate) bool { return b.Disk == d.Id })
}

// FewestPerDomain returns the smallest limit for the blocks of one failure domain with which need blocks still find a
// place. diskCounts is how many disks each domain has for them. The disks of new spans are chosen by the same limit. It
// is need when there are too few disks.
func FewestPerDomain(diskCounts map[string]int, need int) int {
	for limit := 1; limit < need; limit++ {
		sum := 0
		for _, n := range diskCounts {
			sum += min(limit, n)
		}
		if sum >= need {
			return limit
		}
	}
	return need
}

// Widens reports whether a span is narrower than its policy asks for and there are disks to make it as wide.
func (p *Placement) Widens(s *client.BlockSpan) bool {
	if s.Want.Blocks() <= s.Parity.Blocks() {
		return false
	}
	size := uint64(s.WideBlockSize())
	n := 0
	for _, d := range p.open {
		if d.Free >= size && hasClass(d.Class, s.Class()) {
			n++
		}
	}
	return n >= s.Want.Blocks()
}

// move is a block that is to leave a domain that holds too many.
type move struct {
	at    int           // its position
	from  string        // the domain
	count int           // blocks of the span there
	avoid []eggs.DiskID // disks on which it would make nothing better
}

// move picks the next block to move, from the fullest domain. Two migrators pick the same block, so that one of them is
// refused. ok is false when nothing can be gained, or when the domains that hold too many are unreachable: an
// outage moves nothing.
func (p *Placement) move(s *client.BlockSpan) (m move, ok bool) {
	counts, _, fewest := p.balance(s)
	for i, b := range s.Blocks {
		d := p.disks[eggs.DiskID(b.Disk)]
		if d == nil || !p.alive[d.Node] {
			continue
		}
		n := counts[d.Domain]
		if n > fewest && (n > m.count || n == m.count && d.Domain < m.from) {
			m = move{at: i, from: d.Domain, count: n}
		}
	}
	if m.count == 0 {
		return m, false
	}
	for _, d := range p.open {
		full := counts[d.Domain] >= fewest
		if full && len(m.avoid) < maxAvoid && p.takes(d, s) {
			m.avoid = append(m.avoid, eggs.DiskID(d.Id))
		}
		ok = ok || !full && p.takes(d, s)
	}
	return m, ok
}
