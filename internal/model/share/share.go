package share

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// Range is a part of a file, in bytes.
type Range struct{ Offset, Size int64 }

// End returns the offset after the range.
func (r Range) End() int64 { return r.Offset + r.Size }

// Source is a file whose spans another one may share.
type Source struct {
	ID     eggs.InodeID
	Cookie []byte  // if it is under construction
	Holes  []Range // of such a file; Find sets those of a linked one

	Volume eggs.InodeID // set by Find
}

// Extent is a range of a Source that consists of whole spans of one holder.
type Extent struct {
	Range
	Holder      eggs.InodeID
	HolderAt    int64 // the offset in the holder
	HolderBytes int64 // of all its spans
	Nameless    bool  // the holder is kept only because its spans are shared

	// As in wire.Extent.
	References, ReferencesEver uint64

	holeBytes   int64 // of the range; set by PlanVersion and PlanPieces
	holderHoles int64 // the part of HolderBytes that is known to be holes
}

// held returns the bytes that keeping the holder costs. Holes cost none.
func (x Extent) held() int64 { return x.HolderBytes - x.holderHoles }

// used returns the extent's part of held.
func (x Extent) used() int64 { return x.Size - min(x.holeBytes, x.holderHoles) }

// Writer is a file under construction that can share spans. The writers of a client.Client implement it.
type Writer interface {
	ID() eggs.InodeID
	// Extents returns what the file can share of some ranges of a source, which are in order. That is nothing if the
	// source is in another shard.
	Extents(src *Source, ranges []Range) ([]Extent, error)
	// Share appends an extent. The shard learns of it with the next request, so the source must outlast that.
	Share(src *Source, x Extent) error
	// CanShare reports whether the file may get more extents, for a caller that has not planned all of them.
	CanShare(x Extent) bool
	// EndSpan makes the next bytes begin another span.
	EndSpan() error
	// Flush sends all that Share has appended.
	Flush() error
}

// Provider is the content of a published file, or a file under construction.
type Provider interface {
	ID() eggs.InodeID
	// Source waits for the uploads of a file under construction.
	Source() (*Source, error)
}

// Query is client.Client.Query.
type Query func(context.Context, *wire.ShardQuery) (*wire.ShardAnswer, error)

// Find returns the extents in some ranges of a source. With want, which returns the layout that a span of some size
// should have, it leaves out those that are less safe or in another storage class, and may end early with more set.
func Find(ctx context.Context, query Query, src *Source, ranges []Range, want func(size int64) eggs.SpanClass) (
	all []Extent, more bool, err error,
) {
	q := &wire.GetExtents{File: uint64(src.ID), Cookie: src.Cookie, Layouts: want != nil}
	for _, r := range ranges {
		q.Offsets, q.Sizes = append(q.Offsets, uint64(r.Offset)), append(q.Sizes, uint64(r.Size))
	}
	ans, err := query(ctx, &wire.ShardQuery{
		Shard: uint32(src.ID.Shard()), Query: &wire.ShardQuery_GetExtents{GetExtents: q},
	})
	if err != nil {
		return nil, false, err
	}
	got := ans.GetGetExtents()
	src.Volume = eggs.InodeID(got.GetAttr().GetVolume())
	if src.Cookie == nil {
		src.Holes = fileattr.HolesOf[Range](got.GetAttr())
	}
	worse := func(l *wire.SpanClass) bool {
		k := want(int64(l.MaxSize))
		return l.D > 0 && (l.P < uint32(k.Parity.P) || l.D > uint32(k.Parity.D) ||
			k.Class != eggs.ClassAny && l.Class != uint32(k.Class))
	}
	for _, x := range got.GetExtents() {
		if !slices.ContainsFunc(x.Layouts, worse) {
			r := Range{int64(x.Offset), int64(x.Size)}
			all = append(all, Extent{
				Range: r, holderHoles: int64(x.HolderHoles),
				Holder: eggs.InodeID(x.Holder), HolderAt: int64(x.HolderOffset),
				HolderBytes: int64(x.HolderBytes), Nameless: x.Nameless,
				References: x.References, ReferencesEver: x.ReferencesEver,
			})
		}
	}
	return all, got.GetMore(), nil
}

// HolesIn returns the holes of a source within a range.
func (s *Source) HolesIn(r Range) []Range { return Clip(s.Holes, r) }

func (s *Source) holeBytesIn(r Range) (n int64) {
	for _, h := range s.HolesIn(r) {
		n += h.Size
	}
	return n
}

// Clip returns the parts of some ranges that are within r.
func Clip(all []Range, r Range) (parts []Range) {
	for _, x := range all {
		if from, to := max(x.Offset, r.Offset), min(x.End(), r.End()); from < to {
			parts = append(parts, Range{from, to - from})
		}
	}
	return parts
}
