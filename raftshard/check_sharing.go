package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// sharingInvariant is the number of the invariant that extents refer to whole spans, and that their counts are exact.
const sharingInvariant = 54

// sharingChecker checks extents and reference counts.
type sharingChecker struct {
	c          *checker
	references *spill.Sorter // holder, file, offset in the holder, size
}

func newSharingChecker(c *checker) *sharingChecker { return &sharingChecker{c, c.temp.Sorter()} }

// collect sorts the extents by their holders.
func (x *sharingChecker) collect() {
	x.c.scan(tableExtent, func(k, v []byte) {
		if rec := (&ExtentRecord{}); x.c.read(k, v, rec) {
			x.references.Add(spill.Record{rec.Holder, u64(k[1:]), rec.Offset, rec.Size})
		}
	})
}

// file checks the extents of a file and those that refer to it, before its spans are read.
func (x *sharingChecker) file(id eggs.InodeID, f *checkedFile, extents tableCursor, references *spill.Reader) {
	rec, shared := f.record(), uint64(0)
	for k, v := range extents.of(uint64(id)) {
		if e, ok := decodeExtent(k, v); ok {
			f.extents, shared = append(f.extents, e), shared+e.size
		}
	}
	if n := len(f.extents); n != int(rec.GetExtents()) || n > 0 && shared != rec.GetShared() {
		x.c.fault(sharingInvariant, "file %v says %d extents of %d bytes; there are %d of %d bytes",
			id, rec.GetExtents(), rec.GetShared(), n, shared)
	}
	count, certified := uint64(0), rec.GetSize()
	if f.transient != nil {
		certified = f.transient.cleanSize()
	}
	for ; references.At(uint64(id)); references.Next() {
		r := references.Record
		e := extent{holder: id, offset: r[2], size: r[3]}
		if count++; e.size == 0 || e.offset+e.size > certified || r[1] == uint64(id) || !x.isHeld(e, rec) {
			x.c.fault(sharingInvariant, "file %v shares %d bytes at %d of file %v, which are not whole spans of that",
				eggs.InodeID(r[1]), e.size, e.offset, id)
		}
	}
	if count != rec.GetReferences() {
		x.c.fault(sharingInvariant, "file %v counts %d references; there are %d", id, rec.GetReferences(), count)
	}
	x.state(id, f, count)
}

// isHeld reports whether an extent consists of whole spans that its holder holds itself.
func (x *sharingChecker) isHeld(e extent, holder *FileRecord) bool {
	if holder.GetShared() > 0 { // otherwise its spans have no gaps
		end := e.offset
		x.c.r.Scan(key2(tableSpan, e.holder, e.offset), key2(tableSpan, e.holder, e.offset+e.size), false,
			func(k, v []byte) bool {
				rec := &SpanRecord{}
				if rec.UnmarshalVT(v) != nil || u64(k[9:]) != end {
					return false
				}
				end += rec.Size
				return true
			})
		return end == e.offset+e.size
	}
	return e.wholeSpans(x.c.r) == e
}

// state checks that a file is kept as long as it is needed, and no longer.
func (x *sharingChecker) state(id eggs.InodeID, f *checkedFile, references uint64) {
	switch rec, t := f.record(), f.transient; {
	case rec.GetNameless() && (references == 0 || t != nil || len(f.extents) > 0):
		x.c.fault(sharingInvariant, "file %v is nameless, and is not just a holder of shared spans", id)
	case references > 0 && wire.SpanState(t.GetState()) == wire.SpanState_CONDEMNED:
		x.c.fault(sharingInvariant, "file %v is being destroyed, and others share its spans", id)
	case rec.hasGaps() && !rec.Nameless && (t == nil || t.Deadline > int64(x.c.state.time)):
		x.c.fault(sharingInvariant, "file %v is in use, and has dropped its extents", id)
	}
}

// skipExtents advances f.size over the extents that begin there.
func (*sharingChecker) skipExtents(f *checkedFile) {
	for len(f.extents) > 0 && f.extents[0].at == f.size {
		f.size, f.extents = f.extents[0].end(), f.extents[1:]
	}
}
