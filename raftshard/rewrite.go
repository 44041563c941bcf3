package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// rewriteSpan gives a linked file's span the blocks of a scratch span with the same bytes in any layout, if it still
// has the blocks that the caller read. Without a scratch file the span keeps its blocks. In both cases it satisfies its
// policy from now on: shards don't interpret policies, so they trust the caller.
func (a *apply) rewriteSpan(v *wire.RewriteSpan) (*wire.Result, error) {
	file, offset, s, err := a.linkedSpan(v.File, v.Offset)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(s.blocks(), v.Old, func(b *wire.Block, old uint64) bool { return b.Id == old }) {
		return nil, fail(eggs.Conflict, file, "", "the span's blocks have changed since they were read")
	}
	parity, class := s.promisedParity(), s.SpanRecord.Class
	if v.Scratch != 0 {
		if err := a.exchangeLayout(file, s, v.Scratch); err != nil {
			return nil, err
		}
	}
	weaker := s.locations[0].P < parity || class != 0 && s.SpanRecord.Class == 0
	if weaker && (sharer{a}).changeHolder(file).GetReferences() > 0 { // they may be in directories with other policies
		return nil, fail(eggs.Invalid, file, "", "other files or versions share its spans, so these keep their parity")
	}
	a.indexNarrow(file, offset, s, false)
	s.SpanRecord.WantD, s.SpanRecord.WantP, s.SpanRecord.Deliberate = 0, 0, !v.ByDefault
	a.storeSpan(file, offset, s)
	return nil, nil
}

// exchangeLayout exchanges the blocks and the storage class of s for those of a scratch file's last span. That span is
// CONDEMNED at once. The caller stores s.
func (a *apply) exchangeLayout(file eggs.InodeID, s *span, scratchID uint64) error {
	scratch, t, err := a.writing(scratchID)
	if err != nil {
		return err
	}
	n, err := a.scratchSpan(scratch, t)
	switch {
	case err != nil:
		return err
	case s.SpanRecord.Size != n.SpanRecord.Size || s.SpanRecord.Crc != n.SpanRecord.Crc:
		return fail(eggs.Conflict, file, "", "the scratch span has other bytes")
	case n.narrow():
		return fail(eggs.Conflict, file, "", "the scratch span is narrower than its policy")
	}
	relocator{a}.keepOrigin(s)
	a.countBlocks(file, s.blocks(), false)
	a.countBlocks(scratch, n.blocks(), false)
	s.locations, n.locations = n.locations, s.locations
	s.SpanRecord.Class, n.SpanRecord.Class = n.SpanRecord.Class, s.SpanRecord.Class
	a.countBlocks(file, s.blocks(), true)
	a.countBlocks(scratch, n.blocks(), true)
	a.storeSpan(scratch, t.File.Last, n)
	t.State, t.Deadline = uint32(wire.SpanState_CONDEMNED), int64(a.now)
	return nil
}

// promisedParity returns the number of parity blocks that a span of blocks has, or gets when it is widened.
func (s *span) promisedParity() uint32 { return max(s.locations[0].P, s.SpanRecord.WantP) }
