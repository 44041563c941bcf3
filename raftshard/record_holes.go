package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// The spans of a hole look like any others. Only the attribute fileattr.Holes tells them apart.

// maxHoleSpans bounds the spans that heldHoles reads of one file. They cover at least 16 GiB.
const maxHoleSpans = 512

// byteRange is a part of a file.
type byteRange struct{ Offset, Size int64 }

// holesOf returns the recorded holes of a file, which may be nil.
func holesOf(id eggs.InodeID, f *FileRecord) []byteRange {
	if f.GetSize() < fileattr.MinHole {
		return nil
	}
	i := slices.IndexFunc(f.Xattrs, func(x *Xattr) bool { return x.Name == fileattr.Holes })
	if i < 0 {
		return nil
	}
	xattrs := map[string][]byte{fileattr.Holes: f.Xattrs[i].Value}
	return fileattr.HolesOf[byteRange](&wire.Attr{Id: uint64(id), Size: f.Size, Xattrs: xattrs})
}

// bytesIn returns how many bytes of some disjoint ranges are within [from, to).
func bytesIn(ranges []byteRange, from, to uint64) (n uint64) {
	for _, x := range ranges {
		if start, end := max(uint64(x.Offset), from), min(uint64(x.Offset+x.Size), to); start < end {
			n += end - start
		}
	}
	return n
}

// heldHoles returns how many of a file's heldBytes are known to be holes.
func heldHoles(r statestore.Reader, id eggs.InodeID, f *FileRecord) (n uint64) {
	holes := holesOf(id, f)
	if f.GetShared() == 0 {
		return bytesIn(holes, 0, f.GetSize())
	}
	spans := 0
	for _, h := range holes {
		from, to := uint64(h.Offset), uint64(h.Offset+h.Size)
		r.Scan(key2(tableSpan, id, from), key2(tableSpan, id, to), false, func(k, v []byte) bool {
			if rec := (&SpanRecord{}); rec.UnmarshalVT(v) == nil {
				n += min(rec.Size, to-u64(k[9:]))
			}
			spans++
			return spans < maxHoleSpans
		})
	}
	return n
}
