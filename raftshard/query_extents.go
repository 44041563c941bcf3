package raftshard

import (
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxRanges bounds the ranges of one GetExtents. Each costs three lookups.
const maxRanges = 1024

// getExtents answers with the whole spans in some ranges of a file, by their holders.
func (a *query) getExtents(v *wire.GetExtents) error {
	id := eggs.InodeID(v.GetFile())
	f, size, _, err := a.readable(id, v.GetCookie(), false)
	switch {
	case err != nil:
		return err
	case f.isStub():
		return refuseStub(id, f)
	case f.Nameless || f.hasGaps():
		return fail(eggs.NotExist, id, "", "the file was deleted")
	case len(f.Symlink) > 0 || len(v.Offsets) != len(v.Sizes) || len(v.Offsets) > maxRanges:
		return fail(eggs.Invalid, id, "", fmt.Sprintf("it takes a file and up to %d ranges", maxRanges))
	}
	out := &wire.Extents{Attr: &wire.Attr{}}
	fillFile(out.Attr, id, f)
	a.answer.Answer = &wire.ShardAnswer_GetExtents{GetExtents: out}
	holders, end, budget := map[eggs.InodeID]*FileRecord{id: f}, uint64(0), maxExamined
	holes := map[eggs.InodeID]uint64{}
	for i, from := range v.Offsets {
		from = min(max(from, end), size)
		end = from + min(v.Sizes[i], size-from)
		all := extentsIn(a.r, id, f, from, end)
		for n, x := range all {
			if n == 0 || n == len(all)-1 {
				x = x.wholeSpans(a.r)
			}
			if x.size == 0 {
				continue
			}
			if holders[x.holder] == nil {
				holders[x.holder] = a.anyFile(x.holder)
			}
			holder := holders[x.holder]
			if _, known := holes[x.holder]; !known {
				holes[x.holder] = heldHoles(a.r, x.holder, holder)
			}
			w := &wire.Extent{
				Offset: x.at, Size: x.size, Holder: uint64(x.holder), HolderOffset: x.offset,
				HolderBytes: holder.heldBytes(), HolderHoles: holes[x.holder], Nameless: holder.GetNameless(),
				References: holder.GetReferences(), ReferencesEver: holder.referencesEver(),
			}
			if out.Extents = append(out.Extents, w); v.Layouts {
				budget -= a.addLayouts(w, budget)
			}
			if out.More = budget == 0; out.More {
				return nil
			}
		}
	}
	return nil
}

// anyFile returns a linked or transient file, or nil.
func (a *query) anyFile(id eggs.InodeID) *FileRecord {
	if f, ok := load[FileRecord](a.r, key1(tableFile, id)); ok {
		return f
	}
	t, _ := load[TransientRecord](a.r, key1(tableTransient, id))
	return t.GetFile()
}

// addLayouts examines up to limit spans of an extent, shortens it to these, and returns their number.
func (a *query) addLayouts(x *wire.Extent, limit int) (n int) {
	lo, hi := key2(tableSpan, x.Holder, x.HolderOffset), key2(tableSpan, x.Holder, x.HolderOffset+x.Size)
	x.Size = 0
	a.r.Scan(lo, hi, false, func(_, val []byte) bool {
		rec := &SpanRecord{}
		err := rec.UnmarshalVT(val)
		s, ok := decodeSpan(rec)
		if err != nil || !ok {
			return false
		}
		l := &wire.SpanClass{MaxSize: rec.Size, Class: rec.Class}
		if len(s.locations) > 0 {
			l.D, l.P = max(s.locations[0].D, rec.WantD), s.promisedParity()
		}
		same := func(m *wire.SpanClass) bool {
			return m.MaxSize == l.MaxSize && m.D == l.D && m.P == l.P && m.Class == l.Class
		}
		if !slices.ContainsFunc(x.Layouts, same) {
			x.Layouts = append(x.Layouts, l)
		}
		x.Size, n = x.Size+rec.Size, n+1
		return n < limit
	})
	return n
}

// listNameless answers with each pair of a file and a nameless holder of its spans. It stops between two files only.
func (a *query) listNameless(v *wire.ListNameless) error {
	out, budget := &wire.NamelessUses{Next: v.GetAfter(), End: true}, listLimit(v.GetLimit())
	seen := map[eggs.InodeID]bool{} // the holders of the file out.Next
	a.r.Scan(after(key1(tableExtent, v.GetAfter())), []byte{tableExtent + 1}, false, func(k, val []byte) bool {
		file := u64(k[1:])
		if file != out.Next {
			if budget <= 0 {
				out.End = false
				return false
			}
			out.Next = file
			clear(seen)
		}
		budget--
		x, ok := decodeExtent(k, val)
		if !ok || seen[x.holder] {
			return true
		}
		seen[x.holder] = true
		if holder := a.anyFile(x.holder); holder.GetNameless() {
			_, transient := a.r.Get(key1(tableTransient, file))
			out.Uses = append(out.Uses, &wire.NamelessUse{
				File: file, Volume: a.anyFile(eggs.InodeID(file)).GetVolume(), Transient: transient,
				Holder: uint64(x.holder), HolderBytes: holder.heldBytes(), ChargedTo: chargeOf(holder).volume,
			})
		}
		return true
	})
	a.answer.Answer = &wire.ShardAnswer_ListNameless{ListNameless: out}
	return nil
}
