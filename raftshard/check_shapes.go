package raftshard

import (
	"encoding/binary"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// shapeChecker checks the index by shape, in memory that does not grow with the spans.
type shapeChecker struct {
	c       *checker
	indexed bool // the state's version has the index
	places  map[uint64]safety.Place
	blocks  []safety.Place // of the last span
	totals  map[safety.Shape]uint64
}

func newShapeChecker(c *checker) *shapeChecker {
	v, _ := c.r.Get([]byte{tableVersion})
	return &shapeChecker{
		c: c, indexed: len(v) == 4 && binary.BigEndian.Uint32(v) >= wire.LargeClusterVersion,
		places: map[uint64]safety.Place{}, totals: map[safety.Shape]uint64{},
	}
}

// span checks that a span is indexed under its stored shape and, if it is assessed, that this is its shape.
func (x *shapeChecker) span(id eggs.InodeID, offset uint64, s *span, assessed bool) {
	stored := safety.Shape(s.SpanRecord.Shape)
	if stored != 0 {
		x.totals[stored]++
		if _, ok := x.c.r.Get(shapeKey(stored, id, offset)); !ok {
			x.c.fault(safetyInvariant, "file %v at %d is missing from the index by shape", id, offset)
		}
	}
	if !assessed || !x.indexed || len(s.locations) == 0 {
		return
	}
	x.blocks = x.blocks[:0]
	for _, b := range s.locations[0].Blocks {
		p, ok := x.places[b.Disk]
		if !ok {
			p, _ = recordedPlace(x.c.r, b.Disk)
			x.places[b.Disk] = p
		}
		x.blocks = append(x.blocks, p)
	}
	if want := s.shape(x.blocks); stored != want {
		x.c.fault(safetyInvariant, "file %v at %d is indexed with shape %x and has %x", id, offset, stored, want)
	}
}

// finish checks the totals, and that the index has no other keys.
func (x *shapeChecker) finish() {
	var spans, keys uint64
	for _, n := range x.totals {
		spans += n
	}
	x.c.scan(tableShape, func(_, _ []byte) { keys++ })
	if keys != spans {
		x.c.fault(safetyInvariant, "the index by shape has %d keys for %d spans", keys, spans)
	}
	shapeTotals(x.c.r, func(shape safety.Shape, n uint64) {
		if n != x.totals[shape] {
			x.c.fault(safetyInvariant, "%d spans have shape %x, and its total is %d", x.totals[shape], shape, n)
		}
		delete(x.totals, shape)
	})
	for shape, n := range x.totals {
		x.c.fault(safetyInvariant, "%d spans have shape %x, which has no total", n, shape)
	}
}
