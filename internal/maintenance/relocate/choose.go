package relocate

import (
	"cmp"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/blockswap"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// candidate is a block on a disk that a span could have.
type candidate struct {
	blockswap.Label
	disk, id  uint64
	size, crc uint32
}

// record packs a candidate for a sort by origin. disk is an index into the disks of the pass, and has 24 bits.
func (c candidate) record(disk int) spill.Record {
	var rest uint64
	for _, b := range []uint8{c.Parity.D, c.Parity.P, c.Stripes, c.Class, c.Position} {
		rest = rest<<8 | uint64(b)
	}
	return spill.Record{c.Origin, c.id, rest<<24 | uint64(disk), uint64(c.size)<<32 | uint64(c.crc)}
}

func parseCandidate(r spill.Record, disks []uint64) candidate {
	field := func(n int) uint8 { return uint8(r[2] >> (56 - 8*n)) }
	return candidate{
		Origin: r[0], Parity: eggs.Parity{D: field(0), P: field(1)}, Stripes: field(2), Class: field(3),
		Position: field(4),
		id:       r[1], disk: disks[r[2]&(1<<24-1)], size: uint32(r[3] >> 32), crc: uint32(r[3]),
	}
}

// layout is what the blocks of one encoding of a span have in common.
type layout struct {
	parity    eggs.Parity
	stripes   uint8
	class     uint8
	blockSize uint32
}

func (c candidate) layout() layout { return layout{c.Parity, c.Stripes, c.Class, c.size} }

func layoutOf(s *wire.Span) layout {
	l := s.Locations[0]
	return layout{eggs.Parity{D: uint8(l.D), P: uint8(l.P)}, uint8(l.Stripes), uint8(s.Class), l.Stripes * l.CellSize}
}

// choice is a layout of a span, and the blocks of it that exist.
type choice struct {
	layout
	blocks []*candidate // by position, on different disks; nil: none was found
}

// spare returns how many more blocks exist than are needed to read the span.
func (c choice) spare() int {
	n := -int(c.parity.D)
	for _, b := range c.blocks {
		if b != nil {
			n++
		}
	}
	return n
}

// chooseSame returns the blocks for a span in its present layout. A block that it has and that exists comes first.
func chooseSame(s *wire.Span, missing []uint64, candidates []candidate) choice {
	blocks := s.Locations[0].Blocks
	options := optionsOf(layoutOf(s), candidates)
	for i, b := range blocks {
		options[i] = slices.DeleteFunc(options[i], func(c *candidate) bool { return c.crc != b.Crc })
		if !slices.Contains(missing, b.Id) {
			options[i] = slices.Insert(options[i], 0, &candidate{disk: b.Disk, id: b.Id, crc: b.Crc})
		}
	}
	order := make([]int, 0, len(blocks))
	for _, absent := range []bool{false, true} {
		for i, b := range blocks {
			if slices.Contains(missing, b.Id) == absent {
				order = append(order, i)
			}
		}
	}
	return choice{layoutOf(s), assign(options, order)}
}

// chooseOthers returns the blocks for each other layout that a candidate has, the one with most spare blocks first.
func chooseOthers(s *wire.Span, candidates []candidate) (all []choice) {
	seen := map[layout]bool{layoutOf(s): true}
	for _, c := range slices.Backward(candidates) {
		if l := c.layout(); !seen[l] {
			seen[l] = true
			order := make([]int, l.parity.Blocks())
			for i := range order {
				order[i] = i
			}
			all = append(all, choice{l, assign(optionsOf(l, candidates), order)})
		}
	}
	slices.SortStableFunc(all, func(a, b choice) int { return cmp.Compare(b.spare(), a.spare()) })
	return all
}

// optionsOf returns the candidates of a layout by position, the newest first. candidates are in the order of their ids.
func optionsOf(l layout, candidates []candidate) [][]*candidate {
	options := make([][]*candidate, l.parity.Blocks())
	for i, c := range slices.Backward(candidates) {
		if c.layout() == l {
			options[c.Position] = append(options[c.Position], &candidates[i])
		}
	}
	return options
}

// assign gives as many positions as possible one of their options, with no disk used twice: a maximum bipartite
// matching. A position that has got a block keeps one when those later in the order are served.
func assign(options [][]*candidate, order []int) []*candidate {
	chosen, holder := make([]*candidate, len(options)), map[uint64]int{}
	var place func(position int, tried map[uint64]bool) bool
	place = func(position int, tried map[uint64]bool) bool {
		for _, c := range options[position] {
			if tried[c.disk] {
				continue
			}
			tried[c.disk] = true
			if other, taken := holder[c.disk]; !taken || place(other, tried) {
				chosen[position], holder[c.disk] = c, position
				return true
			}
		}
		return false
	}
	for _, position := range order {
		place(position, map[uint64]bool{})
	}
	return chosen
}
