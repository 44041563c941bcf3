package spool

import (
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/share"
)

const (
	// minRun is the size in bytes from which a run of changes is uploaded ahead. A shorter one takes about as long to
	// send as the additional requests.
	minRun = 4 * mib
	// maxRuns bounds the runs of one upload. Each becomes an extent, of which a version has 512 at most.
	maxRuns = 128
	// edgeSpan is the size in bytes of the first and the last span of a run. They are sent again when a header is
	// rewritten, or a neighbor writes to the same block. No shorter piece is uploaded or remembered.
	edgeSpan = 256 << 10
	// maxUploads bounds the scratch files of an overlay. It needs another one only after a publish has failed.
	maxUploads = 8
	// maxUploadAge is less than the 2 h after which a scratch file expires in an outage. A shard still lists the
	// extents of an expired file, but refuses a version that shares them.
	maxUploadAge = time.Hour
)

// uploads are copies of an overlay's bytes in scratch files. The overlay never reads them.
type uploads struct {
	writers []Writer
	pieces  pieces
	first   time.Time // when the first upload ended
}

// expire ends the uploads if they are too old to rely on.
func (u *uploads) expire() {
	if len(u.writers) > 0 && time.Since(u.first) > maxUploadAge {
		u.close()
	}
}

// invalidate forgets the copies of the bytes [from, to).
func (u *uploads) invalidate(from, to int64) {
	if len(u.pieces) > 0 {
		u.pieces = slices.DeleteFunc(u.pieces.without(ranges{{from, to}}), isShort)
	}
}

func isShort(p share.Piece) bool { return p.Size < edgeSpan }

func (u *uploads) close() {
	for _, w := range u.writers {
		w.Abort()
	}
	*u = uploads{}
}

// largeRuns returns the changes that are worth uploading ahead, as pieces without a source.
func (f *File) largeRuns(c *Changes) (runs pieces) {
	inMemory := !f.Streaming() && !f.HasOverlay()
	if inMemory || !c.Exact() {
		return nil
	}
	add := func(from, to int64) {
		if n := min(to, f.size) - from; n >= minRun {
			runs = append(runs, share.Piece{Offset: from, Size: n, Fresh: true})
		}
	}
	for _, r := range c.written {
		add(r.from, r.to)
	}
	if c.hasTail {
		add(c.tail, c.size)
	}
	return share.Longest(runs, maxRuns)
}

// HasLargeRuns reports whether UploadAhead may have anything to do.
func (f *File) HasLargeRuns(c *Changes) bool { return len(f.largeRuns(c)) > 0 }

// UploadAhead uploads what the cluster lacks of the large runs of changes, so that Send to a writer in dir shares them,
// also after a Replay. A stream becomes an overlay. The file keeps its bytes, and does not depend on the upload.
func (f *File) UploadAhead(c *Changes, dir eggs.InodeID, scratch Scratch) error {
	runs := f.largeRuns(c)
	if len(runs) == 0 {
		return nil
	}
	if err := f.ToOverlay(); err != nil {
		return err
	}
	o := f.over
	if len(o.ahead.writers) == maxUploads {
		return nil
	}
	_, o.freshBase = o.base.(streamBase)
	w, err := scratch.Create(f.Beside(dir))
	if err != nil {
		return err
	}
	defer f.AwaitTurn(context.Background(), w)()
	sent, err := o.upload(w, runs, f.size)
	if err != nil || len(sent) == 0 {
		w.Abort()
		return err
	}
	if len(o.ahead.writers) == 0 {
		o.ahead.first = time.Now().Round(0) // the monotonic clock stops while the machine is suspended
	}
	o.ahead.writers = append(o.ahead.writers, w)
	o.ahead.pieces = o.ahead.pieces.with(sent)
	return nil
}

// upload sends w the parts of the runs that a version of size bytes could not share, back to back, and returns them.
func (o *overlay) upload(w Writer, runs pieces, size int64) (pieces, error) {
	var wanted, shared ranges
	for _, r := range runs {
		wanted = append(wanted, interval{r.Offset, r.End()}) // not joined, since Replay moves the tail
	}
	plan, err := share.PlanPieces(w, o.pieces(w.ID()).within(wanted), size)
	if err != nil {
		return nil, err
	}
	for _, x := range plan.Extents {
		shared = shared.with(interval{x.Offset, x.End()})
	}
	missing := slices.DeleteFunc(runs.without(shared), isShort)
	out := &sender{o: o, w: w}
	for i := range missing {
		p := &missing[i]
		p.From, p.At = w, w.Size()
		out.cuts = []int64{p.Offset + edgeSpan, p.End() - edgeSpan}
		if err := out.send(p.Offset, p.End()); err != nil {
			return nil, err
		}
		if err := w.EndSpan(); err != nil {
			return nil, err
		}
	}
	return missing, w.Flush()
}
