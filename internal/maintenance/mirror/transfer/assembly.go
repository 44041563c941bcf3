package transfer

import (
	"context"
	"hash/crc32"
	"io"
	"sync/atomic"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/share"
	"eggsfs/wire"
)

// assembly writes one file, in order, from the spans and the bytes of the base, holes, and the bytes of the source.
type assembly struct {
	file *treesync.File
	want uint32       // the source's CRC
	base *client.Attr // the replica's copy of a relative, or nil

	inline []byte // the whole content, if it is already here

	c   *Content
	w   client.FileWriter
	at  int64  // bytes written
	crc uint32 // of these

	sink   func([]byte) error           // takes the bytes that are read, and advances at
	marked atomic.Pointer[share.Source] // the file itself, once it is a partial file

	// What is left of these lists, which are in order.
	unchanged, holes []share.Range
	cuts             []int64
	sharedSpans      []*wire.Span // of the last page

	shared int64
}

// assemble runs an assembly. It fails with errMismatch unless the result has the source's CRC.
func (c *Content) assemble(ctx context.Context, a *assembly, o client.CreateOptions) (client.Writer, error) {
	partial := c.partials.take(a.file.Source.ID)
	if partial != 0 && a.base == nil {
		o.Beside = partial
	}
	w, err := c.cfg.Replica.CreateFile(ctx, a.file.Dir, a.file.Name, o)
	if err != nil {
		return nil, err
	}
	a.c, a.w = c, w
	a.sink = func(p []byte) error { return a.write(ctx, p) }
	defer context.AfterFunc(ctx, func() {
		if a.marked.Load() == nil { // a partial file keeps the spans that are being uploaded
			w.Abort()
		}
	})()
	result, err := a.run(ctx, partial)
	switch {
	case err == nil:
		c.shared.Add(a.shared)
	case ctx.Err() != nil || treesync.AffectsAll(err):
		a.interrupt()
	default:
		w.Abort()
	}
	return result, err
}

// run plans first, so that a small change of a large file reserves little memory.
func (a *assembly) run(ctx context.Context, partial eggs.InodeID) (client.Writer, error) {
	if err := a.findHoles(ctx); err != nil {
		return nil, err
	}
	if partial != 0 {
		if err := a.resume(ctx, partial); err != nil {
			return nil, err
		}
	}
	var base share.Source
	var plan share.Plan
	if a.base != nil {
		base.ID = a.base.ID
		var err error
		if plan, err = share.PlanVersion(a.w, &base, a.unchanged, a.file.Source.Size); err != nil {
			return nil, err
		}
	}
	a.cuts, a.shared = plan.Cuts, sizeOf(plan.Extents)
	for _, x := range plan.Extents {
		for _, h := range base.HolesIn(x.Range) {
			a.shared -= h.Size
		}
	}
	return a.c.withMemory(ctx, max(a.file.Source.Room()-a.shared, 0), func() (client.Writer, error) {
		return a.w, a.writeAll(ctx, &base, plan.Extents)
	})
}

func (a *assembly) writeAll(ctx context.Context, base *share.Source, extents []share.Extent) error {
	for _, x := range extents {
		if err := a.writeUpTo(ctx, x.Offset); err != nil {
			return err
		}
		if err := a.share(ctx, base, x); err != nil {
			return err
		}
	}
	if err := a.writeUpTo(ctx, a.file.Source.Size); err != nil {
		return err
	}
	if a.crc != a.want {
		return errMismatch
	}
	return a.unmark(ctx)
}

// share appends an extent that a file of the replica has at the same offset, and adds the CRCs of its spans.
func (a *assembly) share(ctx context.Context, from *share.Source, x share.Extent) error {
	if err := a.w.Share(from, x); err != nil {
		return err
	}
	for end := x.End(); a.at < end; {
		for len(a.sharedSpans) > 0 && int64(a.sharedSpans[0].Offset) < a.at {
			a.sharedSpans = a.sharedSpans[1:]
		}
		if len(a.sharedSpans) == 0 {
			q := &wire.GetSpans{File: uint64(from.ID), Cookie: from.Cookie, Offset: uint64(a.at)}
			ans, err := a.c.cfg.Replica.Query(ctx, &wire.ShardQuery{
				Shard: uint32(from.ID.Shard()), Query: &wire.ShardQuery_GetSpans{GetSpans: q},
			})
			if err != nil {
				return err
			}
			a.sharedSpans = ans.GetGetSpans().GetSpans()
		}
		if next := a.sharedSpans; len(next) == 0 || int64(next[0].Offset) != a.at || a.at+int64(next[0].Size) > end {
			return eggs.E("transfer.Create", eggs.Corrupt, "the replica's previous copy has damaged metadata")
		}
		s := a.sharedSpans[0]
		a.crc, a.at = erasure.CombineCRC(a.crc, s.Crc, int64(s.Size)), a.at+int64(s.Size)
	}
	return nil
}

// writeUpTo writes bytes that are not shared.
func (a *assembly) writeUpTo(ctx context.Context, end int64) (err error) {
	for a.at < end && err == nil {
		inHole, to := advance(&a.holes, a.at, end)
		if inHole {
			err = a.w.WriteZeros(to - a.at)
			a.crc, a.at = erasure.ZerosCRC(a.crc, to-a.at), to
			continue
		}
		if inBase, to := advance(&a.unchanged, a.at, to); inBase {
			err = a.writeFromBase(ctx, to)
		} else {
			err = a.writeFromSource(ctx, to)
		}
	}
	return err
}

// advance drops the ranges before an offset. It returns whether that is in a range, and up to where, at most end, the
// answer stays the same.
func advance(ranges *[]share.Range, at, end int64) (inside bool, to int64) {
	for len(*ranges) > 0 && (*ranges)[0].End() <= at {
		*ranges = (*ranges)[1:]
	}
	if len(*ranges) == 0 {
		return false, end
	}
	next := (*ranges)[0]
	if next.Offset > at {
		return false, min(end, next.Offset)
	}
	return true, min(end, next.End())
}

func (a *assembly) writeFromBase(ctx context.Context, end int64) error {
	a.shared += end - a.at
	return a.copyFrom(ctx, a.c.cfg.Replica, a.base.ID, end, func(_ int, err error) error { return err })
}

// writeFromSource writes as much up to end as the rate admits at once.
func (a *assembly) writeFromSource(ctx context.Context, end int64) error {
	end, err := a.c.limit.admit(ctx, a.at, end)
	if err != nil {
		return err
	}
	if a.inline != nil {
		a.c.transferred.Add(end - a.at)
		return a.sink(a.inline[a.at:end])
	}
	onRead := func(n int, err error) error {
		if a.c.transferred.Add(int64(n)); err != nil {
			return a.c.sourceError(ctx, a.file, a.at, err)
		}
		return nil
	}
	return retryTimeouts(ctx, func() (bool, error) {
		from := a.at
		err := a.copyFrom(ctx, a.file.View, a.file.Source.ID, end, onRead)
		return a.at > from, err
	})
}

// copyFrom writes the bytes up to end of a file, and fetches no others. onRead gets the outcome of each read, and
// returns the error to fail with. The reader's read-ahead and the writer's uploads run meanwhile.
func (a *assembly) copyFrom(ctx context.Context, view client.API, id eggs.InodeID, end int64,
	onRead func(int, error) error,
) error {
	r, err := client.OpenNoAtime(ctx, view, id)
	if err != nil {
		return onRead(0, err)
	}
	defer r.Close()
	defer context.AfterFunc(ctx, func() { r.Close() })()
	if r, ok := r.(interface{ Expect(from, to int64) }); ok {
		r.Expect(a.at, end)
	}
	buf := erasure.NewBuffer(int(min(end-a.at, minWindow)))
	defer buf.Release()
	for a.at < end {
		p := buf.Bytes[:min(end-a.at, minWindow-a.at%minWindow)]
		n, err := r.ReadAt(p, a.at)
		if n == len(p) {
			err = nil
		} else if err == io.EOF {
			err = &eggs.Error{Op: "transfer.Create", Inode: id, Kind: eggs.IO, Err: io.ErrUnexpectedEOF}
		}
		if err := onRead(n, err); err != nil {
			return err
		}
		if err := a.sink(p); err != nil {
			return err
		}
	}
	return nil
}

// write appends bytes, and ends a span at each cut among them.
func (a *assembly) write(ctx context.Context, p []byte) error {
	a.crc = crc32.Update(a.crc, erasure.Castagnoli, p)
	for len(p) > 0 {
		for ; len(a.cuts) > 0 && a.cuts[0] <= a.at; a.cuts = a.cuts[1:] {
			if a.cuts[0] == a.at {
				if err := a.w.EndSpan(); err != nil {
					return err
				}
			}
		}
		n := int64(len(p))
		if len(a.cuts) > 0 {
			n = min(n, a.cuts[0]-a.at)
		}
		if _, err := a.w.Write(p[:n]); err != nil {
			return err
		}
		p, a.at = p[n:], a.at+n
	}
	return a.mark(ctx)
}
