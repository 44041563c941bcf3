package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// rewriteSpan gives a linked file's span the blocks of a scratch span with the same bytes in any layout, if it still
// has the blocks that the caller read. Without a scratch file the span keeps its blocks. In both cases it satisfies its
// policy from now on: shards don't interpret policies, so they trust the caller.
func (a *apply) rewriteSpan(v *wire.RewriteSpan) (*wire.Result, error) {
	file, offset, s, err := a.coveredSpan(v.File, v.Offset)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(s.blocks(), v.Old, func(b *wire.Block, old uint64) bool { return b.Id == old }) {
		return nil, fail(eggs.Conflict, file, "", "the span's blocks have changed since they were read")
	}
	before := protectionOf(a.tx, s)
	if v.Scratch != 0 {
		if err := a.exchangeLayout(file, s, v.Scratch); err != nil {
			return nil, err
		}
	}
	a.indexNarrow(file, offset, s, false)
	s.SpanRecord.WantD, s.SpanRecord.WantP, s.SpanRecord.Deliberate = 0, 0, !v.ByDefault
	if err := a.checkRewrite(v, file, before, protectionOf(a.tx, s)); err != nil {
		return nil, err
	}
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
	if err := a.checkOrigin(file, s, n); err != nil {
		return err
	}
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

// protectionOf describes a span of blocks, with the places that the shard has recorded for its disks.
func protectionOf(r statestore.Reader, s *span) safety.Protection {
	p := safety.Protection{
		Parity: s.parity(), Want: s.wanted(), Class: uint8(s.SpanRecord.Class), Provisional: s.provisional(),
		CellSize: s.locations[0].CellSize,
	}
	for _, b := range s.blocks() {
		place, _ := recordedPlace(r, b.Disk)
		p.Places = append(p.Places, place)
	}
	return p
}

// checkRewrite refuses a rewrite that could harm a file that the caller has not considered. Such a file may be in a
// directory with any policy.
func (a *apply) checkRewrite(v *wire.RewriteSpan, id eggs.InodeID, before, after safety.Protection) error {
	if a.version() < wire.SharedRewriteVersion {
		weaker := after.Parity.P < max(before.Parity.P, before.Want.P) || before.Class != 0 && after.Class == 0
		if weaker && a.changeHolder(id).GetReferences() > 0 {
			return fail(eggs.Invalid, id, "", "other files or versions share its spans, so these keep their parity")
		}
		return nil
	}
	holder := a.changeHolder(id)
	if holder.GetReferences() == 0 || v.ReferencesEver == holder.referencesEver() {
		return nil
	}
	harm := before.HarmOf(after)
	switch {
	case harm == "" || holder.Nameless && a.referencesOf(eggs.InodeID(v.File), id) == holder.References:
		return nil
	case v.ReferencesEver != 0:
		return fail(eggs.Conflict, id, "", "a copy or a version was made of it meanwhile: repeat the rewrite")
	}
	return fail(eggs.Invalid, id, "", "other files or versions share its spans, and "+harm+
		": rewrite them together with a current 'eggs rewrite', or replace the file by a copy made with "+
		"'cp --reflink=never'")
}

// referencesOf counts the extents of a covered file that refer to a holder.
func (a *apply) referencesOf(id, holder eggs.InodeID) (n uint64) {
	if id == holder {
		return 0
	}
	f := a.covered(id)
	for _, x := range extentsIn(a.tx, id, f.FileRecord, 0, f.end) {
		if x.holder == holder {
			n++
		}
	}
	return n
}
