package raftshard

import (
	"cmp"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A backup names the blocks that spans had when it was made. A restored shard searches the disks for those that have
// replaced them since, and gives them to the spans. Package relocate does the search; see docs/adr/0049.

// origin returns the id that the first block of a linked file's span had when it was written.
func (s *span) origin() uint64 { return cmp.Or(s.SpanRecord.Origin, s.locations[0].Blocks[0].Id) }

// keepOrigin must be called before a block of a linked file's span is replaced.
func (a *apply) keepOrigin(s *span) {
	if a.version() >= wire.LabelVersion {
		s.SpanRecord.Origin = s.origin()
	}
}

// checkOrigin is keepOrigin for the blocks of a scratch span. It fails if their labels name another span.
func (a *apply) checkOrigin(file eggs.InodeID, s, scratch *span) error {
	if labeled := scratch.SpanRecord.Origin; labeled != 0 && labeled != s.origin() {
		return fail(eggs.Invalid, file, "", "the new blocks are labeled for another span with the same checksums, "+
			"so a restore would not find them: use a current 'eggs'")
	}
	a.keepOrigin(s)
	return nil
}

// readSearch returns nil if the shard was never restored, or its search has ended.
func readSearch(r statestore.Reader) *wire.BlockSearch {
	search, _ := load[wire.BlockSearch](r, []byte{tableSearch})
	return search
}

func (a *apply) recordSearch(v *wire.RecordSearch) (*wire.Result, error) {
	search := readSearch(a.tx)
	if search == nil {
		return nil, fail(eggs.Conflict, 0, "", "the shard searches for no blocks")
	}
	switch v.Step {
	case wire.RecordSearch_BEGIN:
		a.abandonAll()
		a.retireHolders(search.LastFile)
		search.Begun = true
	case wire.RecordSearch_PASS:
		if v.Round != search.Round {
			return nil, fail(eggs.Conflict, 0, "", "a disk was opened again during the pass")
		}
		search.Disks, search.Unresolved = slices.Sorted(slices.Values(v.Disks)), v.Unresolved
	case wire.RecordSearch_REOPEN:
		search.Disks = slices.DeleteFunc(search.Disks, func(d uint64) bool { return slices.Contains(v.Disks, d) })
		search.Round++
	case wire.RecordSearch_END:
		a.tx.Delete([]byte{tableSearch})
		return nil, nil
	default:
		return nil, fail(eggs.Invalid, 0, "", "unknown step")
	}
	a.tx.Set([]byte{tableSearch}, encode(search))
	return nil, nil
}

// retireHolders ends the construction of the backup's files whose spans other files share. Their writers are gone.
func (a *apply) retireHolders(lastFile uint64) {
	var files []eggs.InodeID
	a.tx.Scan([]byte{tableTransient}, []byte{tableTransient + 1}, false, func(k, v []byte) bool {
		id, t := eggs.InodeID(u64(k[1:])), &TransientRecord{}
		if id.Number() <= lastFile && t.UnmarshalVT(v) == nil && t.File.GetReferences() > 0 {
			files = append(files, id)
		}
		return true
	})
	for _, id := range files {
		t := a.transient.get(a.tx, id)
		t.Deadline = int64(a.now)
		a.retire(id, t)
	}
}

// abandonAll abandons all spans that abandon applies to.
func (a *apply) abandonAll() {
	var files []eggs.InodeID
	a.tx.Scan([]byte{tableUncertified}, []byte{tableUncertified + 1}, false, func(_, v []byte) bool {
		files = append(files, eggs.InodeID(u64(v)))
		return true
	})
	for _, id := range files {
		if t := a.transient.get(a.tx, id); t != nil {
			if s, ok := spanRecord(a.tx, id, t.File.Last); ok {
				a.abandon(id, t, s)
			}
		}
	}
}

// abandon drops the last span of a scratch file without erasing its blocks, if they were being written when the backup
// was made. They may have been swapped into a file afterwards.
func (a *apply) abandon(id eggs.InodeID, t *TransientRecord, s *span) bool {
	if s.SpanRecord.Origin == 0 || wire.SpanState(t.State) != wire.SpanState_DIRTY ||
		s.lowest() >= readSearch(a.tx).GetFirstBlock() {
		return false
	}
	a.tx.Delete(key1(tableUncertified, s.lowest()))
	a.dropLast(id, t, s)
	return true
}

// relocateSpan trusts the caller that the blocks have the span's bytes, and are in no other span.
func (a *apply) relocateSpan(v *wire.RelocateSpan) (*wire.Result, error) {
	file, offset, s, err := a.coveredSpan(v.File, v.Offset)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(s.blocks(), v.Old, func(b *wire.Block, old uint64) bool { return b.Id == old }) {
		return nil, fail(eggs.Conflict, file, "", "the span's blocks have changed since they were read")
	}
	if err := a.checkRelocation(file, s, v); err != nil {
		return nil, err
	}
	a.keepOrigin(s)
	a.countBlocks(file, s.blocks(), false)
	a.state.blocks += uint64(len(v.Location.Blocks)) - uint64(len(v.Old))
	l, rec := v.Location, s.SpanRecord
	s.locations = []*wire.Location{{D: l.D, P: l.P, Stripes: l.Stripes, CellSize: l.CellSize, StripeCrcs: l.StripeCrcs}}
	for _, b := range l.Blocks {
		block := &wire.Block{Disk: b.Disk, Id: b.Id, Crc: b.Crc}
		if block.Id == 0 {
			block.Id = uint64(a.nextBlock())
			rec.Damaged = append(rec.Damaged, block.Id)
		}
		s.locations[0].Blocks = append(s.locations[0].Blocks, block)
	}
	if rec.Class = v.Class; l.D+l.P >= rec.WantD+rec.WantP {
		a.indexNarrow(file, offset, s, false)
		rec.WantD, rec.WantP = 0, 0
	}
	a.countBlocks(file, s.blocks(), true)
	a.storeSpan(file, offset, s)
	return nil, nil
}

// checkRelocation checks the layout, and that each block is new, the span's own, or from before the restore.
func (a *apply) checkRelocation(file eggs.InodeID, s *span, v *wire.RelocateSpan) error {
	search := readSearch(a.tx)
	if search == nil {
		return fail(eggs.Conflict, file, "", "the shard searches for no blocks")
	}
	l := v.GetLocation()
	layout := &wire.InitiateSpan{
		Size: s.SpanRecord.Size, D: l.GetD(), P: l.GetP(), Stripes: l.GetStripes(), CellSize: l.GetCellSize(),
		StripeCrcs: l.GetStripeCrcs(), Class: v.Class,
	}
	var disks, ids []uint64
	for _, b := range l.GetBlocks() {
		id := b.GetId()
		foreign := eggs.BlockID(id).Shard() != a.m.shard || id >= search.FirstBlock
		if id != 0 && (slices.Contains(ids, id) || foreign && !s.has(id)) {
			return fail(eggs.Invalid, file, "", fmt.Sprintf("block %v can't be in this span", eggs.BlockID(id)))
		}
		disks, ids, layout.BlockCrcs = append(disks, b.GetDisk()), append(ids, id), append(layout.BlockCrcs, b.GetCrc())
	}
	if !goodChoice(disks, len(disks)) {
		return fail(eggs.Invalid, file, "", "two blocks would be on one disk")
	}
	return checkSpan(file, layout)
}

// checkSearched fails if a search may yet give one of the blocks to a span.
func checkSearched(search *wire.BlockSearch, q *wire.EraseLeaked) error {
	for i, b := range q.Blocks {
		switch _, listed := slices.BinarySearch(search.GetDisks(), q.Disks[i]); {
		case b >= search.GetFirstBlock():
		case !listed:
			return eggs.E("", eggs.Conflict, fmt.Sprintf("disk %v has not been searched for blocks that moved after "+
				"the backup: wait until 'eggs status' no longer reports the search", eggs.DiskID(q.Disks[i])))
		case search.Unresolved:
			return eggs.E("", eggs.Conflict, "blocks that were rewritten after the backup need those of further "+
				"disks: attach all disks, or confirm the restore to give them up")
		}
	}
	return nil
}
