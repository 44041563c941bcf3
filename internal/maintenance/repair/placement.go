package repair

import (
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/blockswap"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// maxAvoid is how many disks are refused at most when a block is moved.
const maxAvoid = blockswap.MaxAvoid

// Placement judges where the blocks of spans are, by one cluster map.
type Placement struct {
	table         *placement.Table
	open          []*wire.RouteDisk // disks that can take blocks
	space         spaceIndex
	memberDomains int // failure domains with disks, served or not

	mu      sync.Mutex
	facts   *wire.Facts // from which limits follow
	fewests map[classWidth]int
}

// The latest map's table and Placement, which all users in a process share.
var (
	tables placement.Cache
	latest atomic.Pointer[Placement]
)

// NewPlacement reads a map, which must not change afterwards. It is cheap for the same map as in the previous call.
func NewPlacement(r *wire.Routes) *Placement {
	t := tables.Table(r)
	p := latest.Load()
	if p == nil || p.table != t {
		p = &Placement{table: t, open: t.Open(), space: newSpaceIndex(t.Open())}
		p.memberDomains = int(r.GetMemberDomains())
		latest.Store(p)
	}
	return p
}

// Table returns the index of the map's disks.
func (p *Placement) Table() *placement.Table { return p.table }

// spanOf returns where the blocks of a span are.
func spanOf(b *client.BlockSpan) placement.Span {
	s := placement.Span{Disks: make([]eggs.DiskID, len(b.Blocks)), BlockSize: uint32(b.BlockSize()), Class: b.Class()}
	for i, block := range b.Blocks {
		s.Disks[i] = eggs.DiskID(block.Disk)
	}
	return s
}

// Unbalanced reports whether a failure domain or a node holds more blocks of a span than it must, given the disks that
// can take blocks now.
func (p *Placement) Unbalanced(s *client.BlockSpan) bool { return p.table.Crowded(spanOf(s)) }

// Crowded is Unbalanced for a span on these disks that requires no storage class.
func (p *Placement) Crowded(disks []eggs.DiskID, blockSize uint32) bool {
	return p.table.Crowded(placement.Span{Disks: disks, BlockSize: blockSize})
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
// Its own disks need no free space, since they get back what they take from their reserve.
func (p *Placement) Widens(s *client.BlockSpan) bool {
	n := s.Want.Blocks()
	if n <= s.Parity.Blocks() {
		return false
	}
	size := uint32(s.WideBlockSize())
	places := p.table.Places(n, n, size, s.Class())
	for _, id := range spanOf(s).Disks {
		if d := p.table.Disk(id); p.table.Alive(id) && d.Writable && d.Free < uint64(size) {
			places++
		}
	}
	return places >= n
}

// move is a block that is to leave a failure domain or a node that holds too many.
type move struct {
	at    int           // its position
	avoid []eggs.DiskID // disks on which it would make nothing better
}

// move picks the next block to move. Two schedulers pick the same block, so that one of them is refused. ok is false
// when nothing can be gained, or when the nodes that hold too many are unreachable: an outage moves nothing.
func (p *Placement) move(s *client.BlockSpan) (m move, ok bool) {
	m.at, m.avoid, ok = p.table.Uncrowd(spanOf(s), maxAvoid)
	return m, ok
}
