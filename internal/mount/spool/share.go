package spool

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/share"
)

// origin returns the field with the version or stream whose bytes the overlay has at their own offsets, if unchanged.
func (o *overlay) origin() *Base {
	if m := o.merged; m != nil {
		return &m.theirs
	}
	return &o.base
}

// Origin returns the content that an overlay builds on, or nil.
func (f *File) Origin() Base {
	if f.over == nil {
		return nil
	}
	return *f.over.origin()
}

// ReplaceOrigin closes the Origin, and uses a reader of the same content instead.
func (f *File) ReplaceOrigin(same Base) {
	f.Origin().Close()
	*f.over.origin() = same
}

// provider returns the origin, if a file in dir should share its spans.
func (o *overlay) provider(dir eggs.InodeID) share.Provider {
	p := *o.origin()
	if p == nil || o.fragmented || !share.Worthwhile(dir, p.ID(), o.baseLen) {
		return nil
	}
	return p
}

// Beside returns client.CreateOptions.Beside for a writer in dir that the file will be sent to.
func (f *File) Beside(dir eggs.InodeID) eggs.InodeID {
	if f.over == nil || f.over.provider(dir) == nil {
		return 0
	}
	return f.over.provider(dir).ID()
}

// unchanged returns the ranges in which the overlay has the bytes of its origin.
func (o *overlay) unchanged() (all []share.Range) {
	var changed ranges
	end := o.baseLen
	if m := o.merged; m != nil {
		changed, end = append(changed, m.written...), min(end, m.theirSize)
	}
	blocks := blocksIn(end)
	for b := o.nextSpilled(0, blocks); b < blocks && o.changesBase; b = o.nextSpilled(b+1, blocks) {
		changed = changed.with(interval{b * blockSize, (b + 1) * blockSize})
	}
	for _, p := range o.punched {
		changed = changed.with(interval{p.from * blockSize, p.to * blockSize})
	}
	from := int64(0)
	for _, c := range append(changed, interval{end, end}) {
		if to := min(c.from, end); to > from {
			all = append(all, share.Range{Offset: from, Size: to - from})
		}
		from = max(from, c.to)
	}
	return all
}

// plan decides what an empty writer shares with the origin.
func (o *overlay) plan(w Writer, size int64) (*share.Source, share.Plan, error) {
	p := o.provider(w.ID())
	if p == nil || p.ID().Shard() != w.ID().Shard() {
		return nil, share.Plan{}, nil
	}
	src, err := p.Source()
	if err != nil {
		return nil, share.Plan{}, nil // what is still readable of a failed stream is sent
	}
	plan, err := share.PlanVersion(w, src, o.unchanged(), size)
	if k := eggs.KindOf(err); k == eggs.NotExist || k == eggs.Permission { // its bytes may all be in memory
		err = nil
	}
	return src, plan, err
}

// sendVersion writes all bytes to an empty writer, which shares what has not changed.
func (o *overlay) sendVersion(w Writer, size int64) error {
	src, plan, err := o.plan(w, size)
	if err != nil {
		return err
	}
	out := &sender{o: o, w: w, cuts: plan.Cuts}
	off := int64(0)
	for _, x := range plan.Extents {
		if err := out.send(off, x.Offset); err != nil {
			return err
		}
		if err := w.Share(src, x); err != nil {
			return err
		}
		off = x.End()
	}
	return out.send(off, size)
}

// SharesAt reports whether Share can put extents at an offset: the file is a stream that ends before, or has no bytes.
func (f *File) SharesAt(off int64) bool {
	return f.over == nil && off >= f.end && off-f.size <= maxHole && (f.stream != nil || f.end == 0)
}

// Share puts extents that follow each other at an offset, and makes the file a stream to w. That is its stream, or else
// empty. It returns their size, which leaves out those beyond the writer's limit. The source is no longer needed
// afterwards.
func (f *File) Share(w Writer, off int64, src *share.Source, extents []share.Extent) (int64, error) {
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
