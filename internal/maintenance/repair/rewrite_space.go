package repair

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/erasure"
	"eggsfs/wire"
)

const (
	// headroomPercent is the part of each disk that a rewrite leaves to clients and to repair. The map's free space may
	// be wrong by 1 %.
	headroomPercent = 5
	// spaceLag is how long the map may take to show a write. Nodes sample their disks every 5 s.
	spaceLag = 15 * time.Second
	// collectorWait is how long after its last write a rewrite waits for space: ten default rounds of the collector.
	collectorWait = 10 * time.Minute
	// spacePoll is how often a span that waits looks at the map.
	spacePoll = 200 * time.Millisecond
)

// growth says whether a span's new blocks take more space than its old ones return.
type growth int

const (
	shrinks growth = iota // or stays the same
	grows
)

// headroom returns the bytes that must stay free on a disk, as it was when the run began. A rewrite that frees space
// may use half of what is left, or a cluster that is nearly full could not be helped.
func (g growth) headroom(d *wire.RouteDisk) int64 {
	bytes := d.Capacity / 100 * headroomPercent
	if g == shrinks {
		bytes = min(bytes, d.Free/2)
	}
	return int64(bytes)
}

// spanShape is what restricts the disks of a rewritten span.
type spanShape struct {
	class             uint8
	blocks, perDomain int
}

// spaceNeed is what the new blocks of one span need.
type spaceNeed struct {
	spanShape
	blockSize int64 // on a disk
	growth    growth
	start     *Placement
	// accept may refuse the disks that have space. It may be nil.
	accept func([]*wire.RouteDisk) error
}

func newSpaceNeed(start *Placement, b *client.BlockSpan, t client.SpanTarget, perDomain int) spaceNeed {
	n := spaceNeed{spanShape: spanShape{t.Class, t.Parity.Blocks(), perDomain}, blockSize: t.BlockSize(), start: start}
	if isHole(b.Blocks[:b.Parity.D]...) {
		n.blockSize = n.blockSize/holeRatio + eggs.PageSize
	}
	returned := int64(0)
	for _, block := range b.Blocks {
		if d := start.table.Disk(eggs.DiskID(block.Disk)); d.GetWritable() && hasClass(d.Class, t.Class) {
			returned += spaceOf(block)
		}
	}
	if n.bytes() > returned {
		n.growth = grows
	}
	return n
}

// holeRatio is how much less space a block of zeros takes: a disk stores only the checksums of its pages.
const holeRatio = eggs.PageSize / 4

// isHole reports whether blocks have the checksum of zeros.
func isHole(blocks ...*wire.Certificate) bool {
	return !slices.ContainsFunc(blocks, func(b *wire.Certificate) bool {
		return b.Crc != erasure.ZerosCRC(0, int64(b.Size))
	})
}

// spaceOf returns the bytes that a block takes on its disk.
func spaceOf(b *wire.Certificate) int64 {
	if isHole(b) {
		return int64(b.Size)/holeRatio + eggs.PageSize
	}
	return int64(b.Size)
}

func (n spaceNeed) bytes() int64 { return n.blockSize * int64(n.blocks) }

// place fails with Kind NoSpace unless enough disks keep their headroom with a block of the span. It returns the
// others. unreported returns the bytes on a disk that p does not show yet.
func (n spaceNeed) place(p *Placement, unreported func(eggs.DiskID) int64) (avoid []eggs.DiskID, err error) {
	var usable []*wire.RouteDisk
	places, inDomain := 0, make(map[string]int)
	for _, d := range p.open {
		id := eggs.DiskID(d.Id)
		switch {
		case !hasClass(d.Class, n.class):
		case int64(d.Free)-unreported(id)-n.growth.headroom(cmp.Or(n.start.table.Disk(id), d)) < n.blockSize:
			avoid = append(avoid, id)
		default:
			if n.accept != nil {
				usable = append(usable, d)
			}
			if places < n.blocks && inDomain[d.Domain] < n.perDomain {
				places++
				inDomain[d.Domain]++
			}
		}
	}
	if places < n.blocks {
		return nil, eggs.E("", eggs.NoSpace, fmt.Sprintf("a span needs %d disks with %d bytes free beyond the %d %% "+
			"that are left to clients, and there are %d: %s",
			n.blocks, n.blockSize, headroomPercent, places, spaceRemedy))
	}
	if n.accept != nil {
		err = n.accept(usable)
	}
	return avoid[:min(len(avoid), maxAvoid)], err // the shard rarely draws a full disk from so many
}

const spaceRemedy = "run 'eggs gc', delete files or add disks"

// rewriteSpace keeps a rewrite within the free space. It adds the rewrite's latest writes to what the map shows.
type rewriteSpace struct {
	waiting atomic.Int64 // spans that wait for the map to show more space

	mu         sync.Mutex
	running    int64         // bytes of one block of each span that is being written, to whichever disks
	recent     []recentWrite // of the last spaceLag, oldest first
	unreported map[eggs.DiskID]int64
	lastWrite  time.Time
}

type recentWrite struct {
	at        time.Time
	disks     []eggs.DiskID
	blockSize int64
}

func newRewriteSpace() *rewriteSpace { return &rewriteSpace{unreported: make(map[eggs.DiskID]int64)} }

// reserve waits until a span fits, for as long as the collector may still erase blocks that the rewrite has replaced.
// It returns the disks that the span must avoid. The caller must call release after a success.
func (s *rewriteSpace) reserve(ctx context.Context, c client.Operator, need spaceNeed) ([]eggs.DiskID, error) {
	for {
		p := NewPlacement(c.Routes())
		avoid, mayFitLater, err := s.tryReserve(p, need)
		if err == nil || !mayFitLater || p.table.Places(need.blocks, need.perDomain, 0, need.class) < need.blocks {
			return avoid, err
		}
		s.waiting.Add(1)
		ok := backoff.Sleep(ctx, spacePoll)
		if s.waiting.Add(-1); !ok {
			return nil, canceled(ctx)
		}
	}
}

func (s *rewriteSpace) tryReserve(p *Placement, need spaceNeed) (avoid []eggs.DiskID, mayFitLater bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.recent) > 0 && time.Since(s.recent[0].at) > spaceLag {
		for _, d := range s.recent[0].disks {
			s.unreported[d] -= s.recent[0].blockSize
		}
		s.recent = s.recent[1:]
	}
	avoid, err = need.place(p, func(d eggs.DiskID) int64 { return s.running + s.unreported[d] })
	if err == nil {
		s.running += need.blockSize
	}
	return avoid, s.running > 0 || time.Since(s.lastWrite) < collectorWait, err
}

// release ends a reservation. written has a disk for each block that may have been written.
func (s *rewriteSpace) release(need spaceNeed, written []eggs.DiskID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running -= need.blockSize; len(written) == 0 {
		return
	}
	s.lastWrite = time.Now()
	s.recent = append(s.recent, recentWrite{s.lastWrite, slices.Clip(written), need.blockSize})
	for _, d := range written {
		s.unreported[d] += need.blockSize
	}
}
