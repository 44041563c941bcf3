package placement

import (
	"math"
	"slices"

	"eggsfs/eggs"
)

const (
	// fullShare is the share of the mean room below which a disk counts as full. It bounds the rounds of a calculation.
	fullShare = 1e-6
	// limitMargin is the share of all room by which Limits looks beyond the safe space. So it also names the domains
	// that would be the limit next.
	limitMargin = 0.1
)

// Room is what a writable disk can still take.
type Room struct {
	Domain string
	Bytes  uint64
}

// Space is what still fits on some disks in the spans of one layout.
type Space struct {
	Bytes  uint64      // of files
	Raw    uint64      // what these take on the disks
	Wide   uint64      // the part of Raw that fits before spans become narrower than Layout
	Layout eggs.Parity // of a span if all disks have room

	names   []string
	domains domainRooms
	unused  []int // by domain, the disks that still have room after Wide
}

// SafeSpace returns what fits in spans that survive the loss of any failure domain. With too few disks, spans become
// narrower, and count for as long as they are safe.
//
// Like the Chooser, it gives each domain one block of a span before any gets two, and so on. That uses up small domains
// early, so the result can be half of what a perfect placement would hold.
func SafeSpace(disks []Room, k eggs.Parity) Space {
	var s Space
	index := map[string]int{}
	for _, d := range disks {
		i, ok := index[d.Domain]
		if !ok {
			i = len(s.names)
			index[d.Domain], s.names, s.domains = i, append(s.names, d.Domain), append(s.domains, nil)
		}
		s.domains[i] = append(s.domains[i], float64(d.Bytes))
	}
	left := make(domainRooms, len(s.domains))
	for i, rooms := range s.domains {
		left[i] = slices.Clone(rooms)
	}
	s.fill(left, len(disks), k, true)
	return s
}

// anySpace returns what fits in spans on distinct disks, whatever their domains.
func anySpace(disks []Room, k eggs.Parity) (s Space) {
	rooms, left := make([]float64, len(disks)), make(domainRooms, len(disks))
	for i, d := range disks {
		rooms[i], left[i] = float64(d.Bytes), rooms[i:i+1]
	}
	s.fill(left, len(disks), k, false)
	return s
}

// fill uses up the rooms in rounds. Within a round, spans have one width and the same most blocks in a domain.
func (s *Space) fill(left domainRooms, disks int, k eggs.Parity, onlySafe bool) {
	s.Layout, _ = k.Fit(disks)
	least, open := max(1, fullShare*left.total()/float64(max(disks, 1))), make([]int, len(left))
	var bytes, raw, wide float64
	for {
		layout, ok := k.Fit(left.countOpen(open, least))
		if s.unused == nil && layout != s.Layout {
			s.unused = slices.Clone(open)
		}
		if !ok || layout.Inline() {
			break
		}
		perDomain := 1
		for places(open, perDomain) < layout.Blocks() {
			perDomain++
		}
		if onlySafe && perDomain > int(layout.P) {
			break
		}
		each := left.round(open, layout.Blocks(), perDomain)
		bytes, raw = bytes+each*float64(layout.D), raw+each*float64(layout.Blocks())
		if layout == s.Layout {
			wide = raw
		}
	}
	if s.unused == nil {
		s.unused = open
	}
	s.Bytes, s.Raw, s.Wide = uint64(math.Round(bytes)), uint64(math.Round(raw)), uint64(math.Round(wide))
}

// Limits returns the failure domains that need more room to raise the safe space towards a goal in bytes on the disks,
// and the others. It returns neither if room in any one domain helps.
func (s Space) Limits(goal uint64) (limits, others []string) {
	limits, others = s.shortOf(max(float64(goal), float64(s.Wide)+limitMargin*s.domains.total()), false)
	if hasSpare := (len(s.domains)-1)*int(s.Layout.P) >= s.Layout.Blocks(); len(others) == 0 && hasSpare {
		// Room in only one domain does not help if that already takes nearly all that it may, or keeps some.
		limits, others = s.shortOf(max(float64(goal), (1-limitMargin)*float64(s.Wide)), true)
		if len(limits) == 0 || len(others) == 0 {
			return s.narrowing()
		}
	}
	return limits, others
}

// narrowing returns the domains with too few disks left for a whole span, and the others, if much of the safe space is
// in narrower spans. Disks in another domain would keep those spans wide, and so make them unsafe.
func (s Space) narrowing() (short, others []string) {
	if float64(s.Raw) <= (1+limitMargin)*float64(s.Wide) {
		return nil, nil
	}
	for i, name := range s.names {
		if s.unused[i] < int(s.Layout.P) {
			short = append(short, name)
		} else {
			others = append(others, name)
		}
	}
	return short, others
}

// shortOf returns the domains that could not take P blocks of each span in so many bytes, and the others.
// With onlyFull, it returns only those that have no free space left after Wide.
func (s Space) shortOf(raw float64, onlyFull bool) (short, others []string) {
	each := max(raw, 1) / float64(max(s.Layout.Blocks(), 1))
	for i, rooms := range s.domains {
		if takes(rooms, each) < float64(s.Layout.P)*each && (!onlyFull || s.unused[i] == 0) {
			short = append(short, s.names[i])
		} else {
			others = append(others, s.names[i])
		}
	}
	return short, others
}

// domainRooms has the room of each disk in bytes, by failure domain.
type domainRooms [][]float64

func (all domainRooms) total() (sum float64) {
	for _, rooms := range all {
		sum += takes(rooms, math.Inf(1))
	}
	return sum
}

// takes returns the bytes that disks can take if each block of a span gets so many bytes in all.
func takes(rooms []float64, each float64) (sum float64) {
	for _, room := range rooms {
		sum += min(room, each)
	}
	return sum
}

// countOpen empties the rooms below a size, sets the number of the others in each domain, and returns their sum.
func (all domainRooms) countOpen(open []int, least float64) (sum int) {
	for d, rooms := range all {
		open[d] = 0
		for i, room := range rooms {
			if room >= least {
				open[d]++
			} else {
				rooms[i] = 0
			}
		}
		sum += open[d]
	}
	return sum
}

func places(open []int, perDomain int) (sum int) {
	for _, n := range open {
		sum += min(n, perDomain)
	}
	return sum
}

// largest returns the most bytes that each block of a span can get in all, with at most perDomain blocks in a domain.
// What the disks take is concave and piecewise linear in that, so Newton's method ends within as many steps as a span
// has blocks.
func (all domainRooms) largest(blocks, perDomain int) float64 {
	each := all.total() / float64(blocks)
	for {
		slope, rest := 0, 0.0
		for _, rooms := range all {
			large, small := 0, 0.0
			for _, room := range rooms {
				if room >= each {
					large++
				} else {
					small += room
				}
			}
			if float64(large)*each+small >= float64(perDomain)*each {
				large, small = perDomain, 0
			}
			slope, rest = slope+large, rest+small
		}
		if slope >= blocks || rest/float64(blocks-slope) >= each {
			return each
		}
		each = rest / float64(blocks-slope)
	}
}

// round places spans until the domains can't take them in that way, and returns the bytes that each block has got.
// Each domain takes perDomain-1 blocks of a span if it has the disks, and the other blocks go by room.
func (all domainRooms) round(open []int, blocks, perDomain int) (each float64) {
	each = all.largest(blocks, perDomain)
	for d := range all {
		if must := min(open[d], perDomain-1); must > 0 {
			each = min(each, all[d:d+1].largest(must, must))
		}
	}
	least, most := float64(places(open, perDomain-1))*each, 0.0
	for _, rooms := range all {
		most += min(float64(perDomain)*each, takes(rooms, each))
	}
	part := min(1, (float64(blocks)*each-least)/(most-least))
	for d, rooms := range all {
		if open[d] == 0 {
			continue
		}
		must, can := float64(min(open[d], perDomain-1))*each, takes(rooms, each)
		share := (must + part*(min(float64(perDomain)*each, can)-must)) / can
		for i, room := range rooms {
			rooms[i] = room - share*min(room, each)
		}
	}
	return each
}
