package spool

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/share"
)

// underlying returns the field with the version or stream whose unchanged bytes the overlay has at their own offsets.
func (o *overlay) underlying() *Base {
	if m := o.merged; m != nil {
		return &m.theirs
	}
	return &o.base
}

// Underlying returns the content that an overlay builds on, or nil.
func (f *File) Underlying() Base {
	if f.over == nil {
		return nil
	}
	return *f.over.underlying()
}

// sharesUnderlying reports whether a file in dir should share spans of the underlying content.
func (o *overlay) sharesUnderlying(dir eggs.InodeID) bool {
	p, size := *o.underlying(), o.baseLen
	if m := o.merged; m != nil {
		size = min(size, m.theirSize)
	}
	return p != nil && !o.fragmented && share.Worthwhile(dir, p.ID(), size)
}

// Beside returns client.CreateOptions.Beside for a writer in dir that the file will be sent to. It prefers the
// underlying content to this mount's uploads, so that all mounts choose the same shard.
func (f *File) Beside(dir eggs.InodeID) eggs.InodeID {
	if f.over == nil {
		return 0
	}
	if f.over.sharesUnderlying(dir) {
		return f.Underlying().ID()
	}
	for _, p := range f.over.pieces(dir) {
		if share.Worthwhile(dir, p.From.ID(), p.Size) {
			return p.From.ID()
		}
	}
	return 0
}

// sendVersion writes all size bytes to an empty writer, which shares what the cluster has already.
func (s *sender) sendVersion(plan *share.PiecePlan, size int64) error {
	s.cuts = plan.Cuts
	off := int64(0)
	for _, x := range plan.Extents {
		if err := s.send(off, x.Offset); err != nil {
			return err
		}
		if err := s.w.Share(plan.InSource(x)); err != nil {
			return err
		}
		off = x.End()
	}
	return s.send(off, size)
}

// SharesAt reports whether Share can put extents at an offset: the file is a stream that ends before, or has no bytes.
func (f *File) SharesAt(off int64) bool {
	return f.over == nil && off >= f.end && off-f.size <= maxHole && (f.stream != nil || f.end == 0)
}

// Share puts extents that follow each other at an offset, and makes the file a stream to w. That is its stream, or else
// empty. It returns their size, which leaves out those beyond the writer's limit. The source is no longer needed
// afterwards.
func (f *File) Share(w Writer, off int64, src *share.Source, extents []share.Extent) (int64, error) {
	defer f.AwaitTurn(context.Background(), w)()
	f.setBuffer(nil)
	f.stream = w
	if err := f.padTo(off); err != nil {
		return 0, err
	}
	for i, x := range extents {
		if i > 0 && !w.CanShare(x) { // a result of 0 would mean the end of the source
			break
		}
		if err := w.Share(src, x); err != nil {
			return 0, err
		}
		f.end += x.Size
		f.size = max(f.size, f.end)
	}
	return f.end - off, w.Flush()
}
