package repair

import (
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blockio"
	"eggsfs/wire"
)

// blockOverhead covers the header and the page checksums with which a disk stores a block.
const blockOverhead = 128 << 10

// spare returns the bytes that repair may use on a disk without taking the writers' headroom.
func spare(d *wire.RouteDisk) uint64 { return d.Free - min(d.Free, d.Headroom+blockOverhead) }

// urgentSpare is spare for the first parity block of a span that has none left. It leaves half of the headroom.
func urgentSpare(d *wire.RouteDisk) uint64 { return d.Free - min(d.Free, d.Headroom/2) }

// spaceIndex sums up the space of the disks that can take blocks.
type spaceIndex struct {
	tight       []*wire.RouteDisk // their headroom may keep a block out
	roomy       int               // disks with spare space
	domains     int               // failure domains
	used, spare uint64            // bytes
}

func newSpaceIndex(open []*wire.RouteDisk) (x spaceIndex) {
	domains := map[string]bool{}
	for _, d := range open {
		domains[d.Domain] = true
		if d.Headroom > 0 && spare(d) < eggs.MaxBlock {
			x.tight = append(x.tight, d)
		}
		if spare(d) >= shapeBlockSize {
			x.roomy++
		}
		x.used += d.Capacity - min(d.Free, d.Capacity)
		x.spare += spare(d)
	}
	x.domains = len(domains)
	return x
}

// spanNeed sorts the positions of a span that need new blocks.
type spanNeed struct {
	damaged  []int // on disks that stay. The old block is erased, so replacing it takes no space for long
	dead     []int // on leaving disks, and not to be relied on
	draining []int // the others on leaving disks
	noParity bool  // the span can lose no further block
	down     int   // disks of the cluster that are silent or retired
	absent   bool  // one of dead is on an absent disk
}

// fit returns the part of a span's repair for which there is space now, which may be empty. Only the first parity
// block of a span that has none left may take headroom.
func (p *Placement) fit(s *client.BlockSpan, need spanNeed) replacement {
	all := slices.Concat(need.damaged, need.dead, need.draining)
	places := p.places(s, len(all), spare)
	r := replacement{repair: true}
	switch {
	case len(need.damaged) > 0 && (len(all) == len(need.damaged) || places < len(all)):
		r.at = need.damaged
	case need.noParity && len(need.dead) > 0 && (len(all) == 1 || places < len(all) || p.scarce(s, need)):
		r.at = all[:p.places(s, 1, urgentSpare)]
		r.space = blockio.KeepHalfHeadroom
	case need.absent && !need.noParity && p.lacksDomain(s) && p.scarce(s, need):
		// Every span has lost its parity. Other leaders may be behind, and would have to take the headroom.
	default:
		r.at = slices.Sorted(slices.Values(all[:places]))
		r.space = blockio.KeepHeadroom
	}
	usable := spare
	switch {
	case len(r.at) == 0, places < len(r.at) && r.space == blockio.FreeSpace:
		return r
	case places < len(r.at):
		usable = urgentSpare
	}
	for _, d := range p.space.tight {
		if usable(d) < uint64(s.BlockSize()) {
			r.avoid = append(r.avoid, eggs.DiskID(d.Id))
		}
	}
	return r
}

// places counts the disks that could take a further block of a span by some measure of their space, up to a limit.
func (p *Placement) places(s *client.BlockSpan, limit int, space func(*wire.RouteDisk) uint64) (n int) {
	for _, d := range p.open {
		if n == limit {
			break
		}
		if space(d) >= uint64(s.BlockSize()) && p.takes(d, s) {
			n++
		}
	}
	return n
}

// lacksDomain reports whether a failure domain is away without which a span can't be spread safely.
func (p *Placement) lacksDomain(s *client.BlockSpan) bool {
	return p.space.domains < p.memberDomains && p.space.domains*int(s.Parity.P) < len(s.Blocks)
}

// scarce reports whether the spare space may not suffice for all that is missing. Each span must then get its first
// parity block before any gets a second, although that reads the span twice. Nobody knows the bytes on a silent disk,
// so it assumes that they are the average, or that all spans lack as much as this one.
func (p *Placement) scarce(s *client.BlockSpan, need spanNeed) bool {
	byDisks := float64(need.down) / float64(len(p.open))
	bySpan := float64(len(need.dead)) / float64(s.Parity.D)
	return float64(p.space.used)*min(byDisks, bySpan) > float64(p.space.spare)
}
