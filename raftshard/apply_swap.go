package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// swapSpan replaces blocks of a covered file's span with those of a scratch span that have the same bytes, if the span
// still has the blocks that are to be replaced. The scratch span gets the old blocks and is CONDEMNED at once, so
// that it can't be swapped back.
func (a *apply) swapSpan(v *wire.SwapSpan) (*wire.Result, error) {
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
	l, m := s.locations[0], n.locations[0]
	if err := swappable(file, l, m, v); err != nil {
		return nil, err
	}
	if err := a.checkOrigin(file, s, n); err != nil {
		return nil, err
	}
	a.countBlocks(file, s.blocks(), false)
	a.countBlocks(scratch, n.blocks(), false)
	for i, p := range v.Positions {
		l.Blocks[p], m.Blocks[i] = m.Blocks[i], l.Blocks[p]
	}
	a.countBlocks(file, s.blocks(), true)
	a.countBlocks(scratch, n.blocks(), true)
	a.storeSpan(file, offset, s)
	a.storeSpan(scratch, t.File.Last, n)
	t.State, t.Deadline = uint32(wire.SpanState_CONDEMNED), int64(a.now)
	return nil, nil
}

// coveredSpan returns the span of blocks at an offset of a covered file, the file that holds it, and its offset there.
func (a *apply) coveredSpan(id, offset uint64) (eggs.InodeID, uint64, *span, error) {
	file := eggs.InodeID(id)
	f := a.covered(file)
	uncertified := f.end <= offset && offset < f.GetSize()
	if !f.exists() || uncertified {
		return 0, 0, nil, fail(eggs.Conflict, file, "", "not a linked file")
	}
	if f.Extents > 0 && offset < f.Size {
		x := extentsIn(a.tx, file, f.FileRecord, offset, offset+1)[0]
		file, offset = x.holder, x.offset
	}
	s, ok := spanRecord(a.tx, file, offset)
	if !ok || len(s.locations) == 0 {
		return 0, 0, nil, fail(eggs.NotExist, file, "", "no span of blocks there")
	}
	return file, offset, s, nil
}

// scratchSpan returns the last span of a scratch file, which must be CLEAN and have blocks.
func (a *apply) scratchSpan(scratch eggs.InodeID, t *TransientRecord) (*span, error) {
	if t.File.Spans == 0 || wire.SpanState(t.State) != wire.SpanState_CLEAN {
		return nil, fail(eggs.Conflict, scratch, "", "its last span is not CLEAN")
	}
	if t.File.isShared() {
		return nil, fail(eggs.Invalid, scratch, "", "a scratch file cannot share spans")
	}
	n, ok := spanRecord(a.tx, scratch, t.File.Last)
	if !ok || len(n.locations) == 0 {
		return nil, fail(eggs.Conflict, scratch, "", "its last span has no blocks")
	}
	return n, nil
}

// swappable checks that the blocks of m have the bytes of those of l at the positions, that the caller has read
// these, and that l will not have two blocks on one disk.
func swappable(id eggs.InodeID, l, m *wire.Location, v *wire.SwapSpan) error {
	if len(v.Positions) == 0 || len(v.Positions) != len(m.Blocks) || len(m.Blocks) > len(l.Blocks) {
		return fail(eggs.Invalid, id, "", "the scratch span has another number of blocks")
	}
	if len(v.Old) != len(v.Positions) {
		return fail(eggs.Invalid, id, "", "the old blocks are not named")
	}
	if blockSize(l) != blockSize(m) {
		return fail(eggs.Conflict, id, "", "the blocks differ in size")
	}
	disks := make([]uint64, len(l.Blocks))
	for i, b := range l.Blocks {
		disks[i] = b.Disk
	}
	for i, p := range v.Positions {
		if p >= uint32(len(l.Blocks)) || slices.Contains(v.Positions[:i], p) {
			return fail(eggs.Invalid, id, "", "the positions")
		}
		if l.Blocks[p].Id != v.Old[i] {
			return fail(eggs.Conflict, id, "", "the blocks are others than were read")
		}
		if l.Blocks[p].Crc != m.Blocks[i].Crc {
			return fail(eggs.Conflict, id, "", "the blocks differ in checksum")
		}
		disks[p] = m.Blocks[i].Disk
	}
	if !goodChoice(disks, len(l.Blocks)) {
		return fail(eggs.Conflict, id, "", "two blocks would be on one disk")
	}
	return nil
}
