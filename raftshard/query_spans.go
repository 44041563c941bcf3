package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// maxNeighbors is how many files are examined for GetSpans.neighbor_bits.
const maxNeighbors = 256

// readable returns a linked file or, given its cookie, a transient one, and the size of its certified content.
// Maintenance needs no cookie for a covered file.
func (a *query) readable(
	id eggs.InodeID, cookie []byte, maintenance bool,
) (f *FileRecord, size uint64, linked bool, err error) {
	if f, ok := load[FileRecord](a.r, key1(tableFile, id)); ok && a.sees(f.Volume) {
		return f, f.Size, true, nil
	}
	t, ok := load[TransientRecord](a.r, key1(tableTransient, id))
	switch {
	case !ok || !a.sees(t.File.GetVolume()):
		err = fail(eggs.NotExist, id, "", "")
	case maintenance && coverageOf(nil, t).exists(), a.s.key.CheckCookie(id, cookie):
		return t.File, t.cleanSize(), false, nil
	default:
		err = fail(eggs.Permission, id, "", "the file is under construction")
	}
	a.maybeUnsent = true
	return nil, 0, false, err
}

// withholds reports whether the caller must not get the spans of a file. A file has its present mark in all snapshots.
func (a *query) withholds(f *FileRecord) bool {
	_, secret := findXattr(f.GetXattrs(), fileattr.Secret)
	return secret && wire.ReadsOnly(a.reader.ctx)
}

// withholdsAttr is withholds for a file's present attributes.
func (a *query) withholdsAttr(at *wire.Attr) bool {
	_, secret := at.Xattrs[fileattr.Secret]
	return secret && wire.ReadsOnly(a.reader.ctx)
}

// getSpans answers with the spans in a range of a file, and with certificates that read their blocks.
func (a *query) getSpans(v *wire.GetSpans) error {
	id := eggs.InodeID(v.GetFile())
	f, size, linked, err := a.readable(id, v.GetCookie(), v.GetMaintenance() && !wire.Guarded(a.reader.ctx))
	if err != nil {
		return err
	}
	if a.withholds(f) {
		return fail(eggs.Permission, id, "", "the file holds a secret, which a reader key may not read")
	}
	from, end := v.GetOffset(), v.GetOffset()+v.GetLength()
	if v.GetLength() == 0 || end < from || end > size {
		end = size
	}
	out := &wire.Spans{Size: size, Atime: f.accessTime()}
	switch {
	case len(f.Symlink) > 0:
	case len(v.GetDisks()) > 0 || v.GetOwn():
		a.collectSpansOn(id, v, end, out)
	case f.isStub():
		return refuseStub(id, f)
	case f.hasGaps(): // repair lists them all, and a reader asks for a range
		a.collectSpans([]extent{{from, id, from, end - min(from, end)}}, out)
		if v.GetLength() > 0 && from < end && (len(out.Spans) == 0 || out.Spans[0].Offset > from) {
			return fail(eggs.NotExist, id, "", "the file was deleted")
		}
	default:
		a.collectSpans(extentsIn(a.r, id, f, from, end), out)
	}
	if v.GetNeighborBits() > 0 && linked && f.Spans == 1 && f.Shared == 0 && len(out.Read) > 0 {
		out.Neighbors = a.neighbors(id, v.GetNeighborBits())
	}
	a.answer.Answer = &wire.ShardAnswer_GetSpans{GetSpans: out}
	return nil
}

// collectSpans adds the spans that overlap the extents to out, as many as fit and follow each other without a gap.
func (a *query) collectSpans(extents []extent, out *wire.Spans) {
	size, full := 0, false
	for _, x := range extents {
		lo, hi := key2(tableSpan, x.holder, a.spanStart(x.holder, x.offset)), key2(tableSpan, x.holder, x.offset+x.size)
		a.r.Scan(lo, hi, false, func(k, val []byte) bool {
			held, rec, n := u64(k[9:]), &SpanRecord{}, len(out.Spans)
			at := held - x.offset + x.at
			full = n == eggs.MaxSpanBatch || size+certOverhead*len(out.Read) > maxAnswer ||
				n > 0 && out.Spans[n-1].Offset+out.Spans[n-1].Size != at
			if !full && rec.UnmarshalVT(val) == nil && held+rec.Size > x.offset && a.appendSpan(out, at, rec) {
				size += len(val)
			}
			return !full
		})
		if full {
			return
		}
	}
}

// maxExamined is how many spans one GetSpans with disks examines: about 10 ms of work.
const maxExamined = 4096

// collectSpansOn is collectSpans for the spans that a file holds, filtered by disks. Most spans of a large file have no
// block on a given disk, and their certificates would cost much more than the search.
func (a *query) collectSpansOn(id eggs.InodeID, v *wire.GetSpans, end uint64, out *wire.Spans) {
	disks := slices.Sorted(slices.Values(v.Disks))
	examined, size := 0, 0
	a.r.Scan(key2(tableSpan, id, a.spanStart(id, v.Offset)), after(key1(tableSpan, id)), false,
		func(k, val []byte) bool {
			at, rec := u64(k[9:]), &SpanRecord{}
			if at >= end || examined == maxExamined || len(out.Spans) == eggs.MaxSpanBatch ||
				size+certOverhead*len(out.Read) > maxAnswer {
				return false
			}
			if examined++; rec.UnmarshalVT(val) != nil || at+rec.Size <= v.Offset {
				return true
			}
			out.Next = at + rec.Size
			wanted := len(rec.Damaged) > 0 || len(disks) == 0 || blocksOn(rec, disks) >= v.AtLeast
			if wanted && a.appendSpan(out, at, rec) {
				size += len(val)
			}
			return true
		})
}

// blocksOn counts the blocks of a span that are on the disks, which are sorted.
func blocksOn(rec *SpanRecord, disks []uint64) (n uint32) {
	s, ok := decodeSpan(rec)
	if !ok {
		return 0
	}
	for _, b := range s.blocks() {
		if _, found := slices.BinarySearch(disks, b.Disk); found {
			n++
		}
	}
	return n
}

// spanStart returns where the span that holds offset begins: it is the last one that begins at or before it.
func (a *query) spanStart(id eggs.InodeID, offset uint64) uint64 {
	first := offset
	if offset > 0 {
		a.r.Scan(key1(tableSpan, id), after(key2(tableSpan, id, offset)), true,
			func(k, _ []byte) bool {
				first = u64(k[9:])
				return false
			})
	}
	return first
}

// certOverhead is about the size of a read certificate, in bytes.
const certOverhead = 48

// appendSpan adds a span and its read certificates to out. It reports false if the record is malformed.
func (a *query) appendSpan(out *wire.Spans, offset uint64, rec *SpanRecord) bool {
	s, ok := decodeSpan(rec)
	if !ok {
		return false
	}
	out.Spans = append(out.Spans, &wire.Span{
		Offset: offset, Size: rec.Size, Crc: rec.Crc, Inline: rec.Inline,
		Locations: s.locations, Class: rec.Class, WantD: rec.WantD, WantP: rec.WantP,
		Damaged: rec.Damaged, Provisional: s.provisional(), Origin: rec.Origin,
	})
	for _, l := range s.locations {
		for _, b := range l.Blocks {
			c := &wire.Certificate{Disk: b.Disk, Block: b.Id, Size: blockSize(l), Crc: b.Crc}
			c.Mac = a.s.key.Blocks().ReadMAC(blockCert(c))
			out.Read = append(out.Read, c)
		}
	}
	return true
}

// onlySpan returns the span of a linked file of that size, or nil unless it has exactly one.
func (a *query) onlySpan(id eggs.InodeID, size uint64) *wire.Spans {
	if id.Kind() != eggs.KindFile || size == 0 || size > eggs.MaxSpan {
		return nil
	}
	rec, ok := load[SpanRecord](a.r, key2(tableSpan, id, uint64(0)))
	out := &wire.Spans{Size: size}
	if !ok || rec.Size != size || !a.appendSpan(out, 0, rec) {
		return nil
	}
	return out
}

// neighbors returns the spans of the linked files that have one span with blocks, and whose ids differ from id only in
// the low bits.
func (a *query) neighbors(id eggs.InodeID, bits uint32) (all []*wire.Spans) {
	type file struct {
		id   eggs.InodeID
		size uint64
	}
	var files []file
	mask, seen := eggs.InodeID(1)<<min(bits, 32)-1, 0
	a.r.Scan(key1(tableFile, id&^mask), after(key1(tableFile, id|mask)), false, func(k, val []byte) bool {
		var f FileRecord
		other := eggs.InodeID(u64(k[1:]))
		if other != id && f.UnmarshalVT(val) == nil && f.Spans == 1 && a.sees(f.Volume) && !a.withholds(&f) {
			files = append(files, file{other, f.Size})
		}
		seen++
		return seen < maxNeighbors
	})
	for _, f := range files {
		if s := a.onlySpan(f.id, f.size); len(s.GetRead()) > 0 {
			s.File = uint64(f.id)
			all = append(all, s)
		}
	}
	return all
}
