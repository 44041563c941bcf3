package safety

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"eggsfs/eggs"
)

// Protection is all that a rewrite can change about the safety of a span.
type Protection struct {
	Parity      eggs.Parity
	Want        eggs.Parity // as in Span
	Class       uint8       // storage class
	CellSize    uint32      // bytes
	Provisional bool
	Places      []Place // of its blocks
}

// HarmOf says why a change from p to next is not acceptable for a file whose policy is unknown, or returns "". Only
// more parity is, so no two acceptable changes undo each other.
//
// Shards put the result into refusals: changing it needs a new protocol version.
func (p Protection) HarmOf(next Protection) string {
	switch {
	case p.Want != next.Want:
		return fmt.Sprintf("they would no longer be widened to %s", p.Want)
	case p.Class != next.Class:
		return "their storage class would change"
	case p.Parity.D != next.Parity.D || p.Parity.P > next.Parity.P:
		return fmt.Sprintf("they would change from %s to %s", p.Parity, next.Parity)
	case p.Provisional && !next.Provisional && next.Parity.P < FullParity:
		return "they would no longer gain parity when the cluster grows"
	case p.Parity == next.Parity && p.CellSize != next.CellSize:
		return "their cell size would change"
	}
	return p.lostTolerance(next)
}

// LossOf says what redundancy a span loses by a change from p to next, or returns "". Unlike HarmOf it accepts another
// storage class or cell size, fewer data blocks, and more of them along with more parity. A narrow span counts with the
// layout to which it will be widened.
func (p Protection) LossOf(next Protection) string {
	from, to := cmp.Or(p.Want, p.Parity), next.Parity
	diluted := to.P == from.P && to.D > from.D
	if to.P < from.P || diluted {
		return fmt.Sprintf("they would change from %s to %s", from, to)
	}
	return p.lostTolerance(next)
}

// lostTolerance is the part of HarmOf and LossOf that concerns the places of the blocks.
func (p Protection) lostTolerance(next Protection) string {
	switch {
	case next.tolerated(Place.domain) < p.tolerated(Place.domain):
		return "they would survive the loss of fewer failure domains"
	case next.tolerated(Place.node) < p.tolerated(Place.node):
		return "they would survive the loss of fewer nodes"
	}
	return ""
}

// domain and node return a key that is equal for places that fail together, and zero if that is not known.
func (p Place) domain() Place {
	if p.Domain == 0 {
		return p
	}
	return Place{Domain: p.Domain}
}

func (p Place) node() Place { return Place{Node: p.Node} }

// tolerated returns how many nodes or failure domains can be lost, whichever they are.
func (p Protection) tolerated(unit func(Place) Place) (n int) {
	blocks := make(map[Place]int)
	for _, place := range p.Places {
		blocks[unit(place)]++
	}
	unknown := slices.Repeat([]int{1}, blocks[Place{}])
	delete(blocks, Place{})
	spare := int(p.Parity.P)
	for _, lost := range slices.Backward(append(unknown, slices.Sorted(maps.Values(blocks))...)) {
		if spare -= lost; spare < 0 {
			break
		}
		n++
	}
	return n
}
