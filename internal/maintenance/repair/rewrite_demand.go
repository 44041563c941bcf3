package repair

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// spaceDemand sums what the spans of a rewrite need and return, separately for each growth.
type spaceDemand struct {
	mu       sync.Mutex
	blocks   [2]map[spanShape]int64   // bytes of one new block of each span
	returned [2]map[eggs.DiskID]int64 // bytes of the old blocks
}

func newSpaceDemand() *spaceDemand {
	return &spaceDemand{blocks: [2]map[spanShape]int64{{}, {}}, returned: [2]map[eggs.DiskID]int64{{}, {}}}
}

func (s *spaceDemand) add(need spaceNeed, old *client.BlockSpan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocks[need.growth][need.spanShape] += need.blockSize
	for _, b := range old.Blocks {
		s.returned[need.growth][eggs.DiskID(b.Disk)] += spaceOf(b)
	}
}

// spaceShortage says, for each growth, why its spans don't fit. They are refused all together: which of them fit would
// depend on their order, and they would take all the space that there is.
type spaceShortage [2]error

func (s spaceShortage) none() bool { return s[shrinks] == nil && s[grows] == nil }

// shortage compares the demand with the disks as they will be when the old blocks are erased. While garbage
// collection is paused, they are not.
func (s *spaceDemand) shortage(p *Placement, paused bool) (short spaceShortage) {
	if paused {
		s.returned = [2]map[eggs.DiskID]int64{}
	}
	free := make([]float64, len(p.open))
	for i, d := range p.open {
		free[i] = float64(d.Free)
	}
	for _, g := range []growth{shrinks, grows} {
		room := slices.Clone(free)
		for i, d := range p.open {
			room[i] += float64(s.returned[g][eggs.DiskID(d.Id)] - g.headroom(d))
		}
		if short[g] = takeAll(p.open, room, s.blocks[g]); short[g] == nil {
			for i, d := range p.open {
				free[i] = room[i] + float64(g.headroom(d))
			}
		} else if paused {
			short[g] = fmt.Errorf("%w. The old blocks are not erased until the restore is confirmed: see 'eggs status'",
				short[g])
		}
	}
	return short
}

// takeAll subtracts spans from the room on each disk, beginning with those that have the least choice.
func takeAll(disks []*wire.RouteDisk, room []float64, blocks map[spanShape]int64) error {
	var needed, missing float64
	for _, shape := range slices.SortedFunc(maps.Keys(blocks), func(a, b spanShape) int {
		return cmp.Or(cmp.Compare(b.class, a.class), b.blocks-a.blocks, a.perDomain-b.perDomain)
	}) {
		needed += float64(blocks[shape]) * float64(shape.blocks)
		missing += shape.take(disks, room, float64(blocks[shape]))
	}
	if missing < 1 {
		return nil
	}
	return eggs.E("", eggs.NoSpace, fmt.Sprintf("the new blocks of this and other files need %s, and the disks that "+
		"can take them have room for %s, counting the old blocks and leaving %d %% to clients: rewrite fewer files, %s",
		humanize.IBytes(uint64(needed)), humanize.IBytes(uint64(needed-missing)), headroomPercent, spaceRemedy))
}

// take subtracts spans of the shape from the disks that have most room, and returns the bytes that don't fit. size is
// the sum of their block sizes, which is the most that one disk can get.
func (s spanShape) take(disks []*wire.RouteDisk, room []float64, size float64) (missing float64) {
	taken, needed := make([]float64, len(disks)), size*float64(s.blocks)
	// fill takes all room above a level.
	fill := func(level float64) (total float64) {
		inDomain := make(map[string]float64)
		for i, d := range disks {
			if taken[i] = 0; hasClass(d.Class, s.class) {
				taken[i] = min(max(room[i]-level, 0), size)
				inDomain[d.Domain] += taken[i]
			}
		}
		for i, d := range disks {
			if limit := size * float64(s.perDomain); inDomain[d.Domain] > limit {
				taken[i] *= limit / inDomain[d.Domain]
			}
			total += taken[i]
		}
		return total
	}
	low, high := 0.0, slices.Max(append([]float64{0}, room...))
	for range 64 { // bisections, which exhaust the precision
		if level := (low + high) / 2; fill(level) >= needed*(1-roundingError) {
			low = level
		} else {
			high = level
		}
	}
	missing = max(needed*(1-roundingError)-fill(low), 0)
	for i := range room {
		room[i] -= taken[i]
	}
	return missing
}

// roundingError is the relative error that a sum over all disks may have.
const roundingError = 1e-9
