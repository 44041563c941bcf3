package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// A span that is written while there are too few disks for its policy gets fewer blocks, and records that. It is a
// narrow span. An index has all narrow spans, so that they can be found and counted. When there are enough disks,
// WidenSpan gives a span all its blocks; see docs/adr/0020.

// narrow reports whether a span has fewer blocks than its policy wanted.
func (s *span) narrow() bool { return s.SpanRecord.WantD != 0 }

// wants records how many blocks the policy of a new span wants, if the span has fewer.
func (a *apply) wants(s *span, v *wire.InitiateSpan) {
	if a.entry.Version < wire.NarrowSpanVersion || v.WantD == 0 || v.WantD > eggs.MaxParity ||
		v.WantP > eggs.MaxParity || v.WantD+v.WantP <= v.D+v.P {
		return
	}
	s.SpanRecord.WantD, s.SpanRecord.WantP = v.WantD, v.WantP
}

// indexNarrow adds a span to the index of narrow spans, or removes it, if it is narrow.
func (a *apply) indexNarrow(id eggs.InodeID, offset uint64, s *span, add bool) {
	switch {
	case !s.narrow():
	case add:
		a.tx.Set(key2(tableNarrow, id, offset), nil)
		a.state.narrow++
	default:
		a.tx.Delete(key2(tableNarrow, id, offset))
		a.state.narrow--
	}
}

// widenSpan gives a linked file's narrow span the blocks of a wider scratch span with the same bytes, if it still has
// the blocks that the caller read. The scratch span gets the old blocks and is CONDEMNED at once.
func (a *apply) widenSpan(v *wire.WidenSpan) (*wire.Result, error) {
	scratch, t, err := a.writing(v.Scratch)
	if err != nil {
		return nil, err
	}
	file, offset, s, err := a.coveredSpan(v.File, v.Offset)
	if err != nil {
		return nil, err
	}
	n, err := a.scratchSpan(scratch, t)
	if err != nil {
		return nil, err
	}
	if err := widens(file, s, n, v); err != nil {
		return nil, err
	}
	if err := a.checkOrigin(file, s, n); err != nil {
		return nil, err
	}
	a.countBlocks(file, s.blocks(), false)
	a.countBlocks(scratch, n.blocks(), false)
	s.locations, n.locations = n.locations, s.locations
	a.countBlocks(file, s.blocks(), true)
	a.countBlocks(scratch, n.blocks(), true)
	if l := s.locations[0]; l.D+l.P >= s.SpanRecord.WantD+s.SpanRecord.WantP {
		a.indexNarrow(file, offset, s, false)
		s.SpanRecord.WantD, s.SpanRecord.WantP = 0, 0
	}
	a.storeSpan(file, offset, s)
	a.storeSpan(scratch, t.File.Last, n)
	t.State, t.Deadline = uint32(wire.SpanState_CONDEMNED), int64(a.now)
	return nil, nil
}

// widens checks that n has the bytes of s, more blocks and no fewer parity blocks, and that s is as the caller read it.
func widens(id eggs.InodeID, s, n *span, v *wire.WidenSpan) error {
	l, m := s.locations[0], n.locations[0]
	switch {
	case !slices.EqualFunc(l.Blocks, v.Old, func(b *wire.Block, old uint64) bool { return b.Id == old }):
		return fail(eggs.Conflict, id, "", "the blocks are others than were read")
	case s.SpanRecord.Size != n.SpanRecord.Size || s.SpanRecord.Crc != n.SpanRecord.Crc:
		return fail(eggs.Conflict, id, "", "the scratch span has other bytes")
	case !s.narrow():
		return fail(eggs.Conflict, id, "", "the span is as wide as its policy wanted")
	case m.D+m.P <= l.D+l.P || m.P < l.P:
		return fail(eggs.Conflict, id, "", "the scratch span is not wider")
	}
	return nil
}
