package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// A file consists of spans that it holds, and of extents, which refer to spans that another file holds. An extent never
// refers to an extent. See docs/adr/0047.

// extent is a run of whole spans at an offset of a file. Its holder may be that file.
type extent struct {
	at           uint64
	holder       eggs.InodeID
	offset, size uint64 // in the holder
}

func (x extent) end() uint64 { return x.at + x.size }

// clip returns the part of x within [from, to), which must overlap it.
func (x extent) clip(from, to uint64) extent {
	from, to = max(from, x.at), min(to, x.end())
	return extent{from, x.holder, x.offset + from - x.at, to - from}
}

func decodeExtent(k, v []byte) (extent, bool) {
	var rec ExtentRecord
	err := rec.UnmarshalVT(v)
	return extent{u64(k[9:]), eggs.InodeID(rec.Holder), rec.Offset, rec.Size}, err == nil
}

func (x extent) record() []byte {
	return encode(&ExtentRecord{Holder: uint64(x.holder), Offset: x.offset, Size: x.size})
}

// extentBefore returns the last of a file's extent records that begins at or before offset. Its size is 0 if there is
// none.
func extentBefore(r statestore.Reader, id eggs.InodeID, offset uint64) (x extent) {
	r.Scan(key1(tableExtent, id), after(key2(tableExtent, id, offset)), true, func(k, v []byte) bool {
		x, _ = decodeExtent(k, v)
		return false
	})
	return x
}

// extentsIn divides the bytes [from, to) of a file by their holders. The first and the last part may begin or end
// within a span. The file must not have dropped its extents.
func extentsIn(r statestore.Reader, id eggs.InodeID, f *FileRecord, from, to uint64) (all []extent) {
	own := func(end uint64) {
		if from < end {
			all = append(all, extent{from, id, from, end - from})
		}
	}
	if f.Extents > 0 && from < to {
		first := extentBefore(r, id, from).at
		r.Scan(key2(tableExtent, id, first), key2(tableExtent, id, to), false, func(k, v []byte) bool {
			if x, ok := decodeExtent(k, v); ok && x.end() > from {
				own(x.at)
				all, from = append(all, x.clip(from, to)), x.end()
			}
			return true
		})
	}
	own(to)
	return all
}

// spanAround returns the borders of the last span that a file holds at or before offset. They are 0 if there is none.
func spanAround(r statestore.Reader, id eggs.InodeID, offset uint64) (from, to uint64) {
	r.Scan(key1(tableSpan, id), after(key2(tableSpan, id, offset)), true, func(k, v []byte) bool {
		if rec := (&SpanRecord{}); rec.UnmarshalVT(v) == nil {
			from = u64(k[9:])
			to = from + rec.Size
		}
		return false
	})
	return from, to
}

// wholeSpans returns x without the parts of spans at its ends. Its size may be 0.
func (x extent) wholeSpans(r statestore.Reader) extent {
	from, to := x.offset, x.offset+x.size
	if start, end := spanAround(r, x.holder, from); start != from || end == 0 {
		from = max(end, from+1)
	}
	if start, end := spanAround(r, x.holder, to-1); end != to {
		to = start
	}
	if from >= to {
		return extent{}
	}
	return extent{x.at + from - x.offset, x.holder, from, to - from}
}

// heldBytes returns the size of the spans that the file holds.
func (f *FileRecord) heldBytes() uint64 { return f.GetSize() - min(f.GetShared(), f.GetSize()) }

// referencesEver counts the extents that refer to the file or did. It changes only when one is added.
func (f *FileRecord) referencesEver() uint64 { return f.GetReferences() + f.GetDroppedReferences() }

// hasGaps reports whether the file has dropped its extents, so that only the spans that it holds are left of it.
func (f *FileRecord) hasGaps() bool { return f.GetShared() > 0 && f.GetExtents() == 0 }

// cleanSize returns the size of a file under construction without a last span that is not certified.
func (t *TransientRecord) cleanSize() uint64 {
	if wire.SpanState(t.State) != wire.SpanState_CLEAN {
		return t.File.GetLast()
	}
	return t.File.GetSize()
}

// isShared reports whether the file has extents, or others refer to its spans. Its spans must not move then.
func (f *FileRecord) isShared() bool { return f.Shared > 0 || f.References > 0 }
