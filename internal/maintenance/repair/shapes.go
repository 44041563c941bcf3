package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/model/placement"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

const (
	// shapeBlockSize is the free space that a disk needs to count when a shape is judged. Each span is then judged by
	// the size of its own blocks.
	shapeBlockSize = 1 << 20
	// The longest pause after a pass over a few spans, such as those of a file that is still open, and over many.
	fewLongest  = time.Minute
	manyLongest = time.Hour
	// rangeSpans is how many spans of one file are processed one after the other.
	rangeSpans = 32
)

// shapeWalker finds spans to improve in the shards' indexes by safety.Shape. It judges each shape by the cluster map
// and lists only the spans of those that can be improved, so it sends no query while there are none.
type shapeWalker struct {
	sched    *Scheduler
	what     string                                         // for the log
	improves func(*placement.Table, safety.Shape) bool      // whether a new span would have a better shape
	span     func(context.Context, *client.BlockSpan) error // improves one span, if that is possible
	// closed also has spans visited that can be improved only because they keep blocks on full or read-only disks. New
	// spans have none, so once for each leader and each change of the disks with free space is enough.
	closed bool

	table   *placement.Table
	usable  map[uint64]bool // the open disks with shapeBlockSize free
	changes int             // of usable
	grown   time.Time       // when the number of open disks last rose
	verdict map[safety.Shape]bool
	shards  map[eggs.ShardID]*shapePass
}

// shapePass is what is known of a shard that is led here.
type shapePass struct {
	pause   backoff.Pause
	open    int  // disks at the last pass
	usable  int  // of these, those with free space
	crowded bool // files were at risk at the last poll of a pause

	closedPause backoff.Pause
	closedSeen  int // shapeWalker.changes at the last complete pass for closed disks
}

// spreadsBetter reports whether a new span of as many blocks would have fewer in its fullest domain, or else node.
func spreadsBetter(t *placement.Table, s safety.Shape) bool {
	perDomain, perNode, ok := t.BestSpread(s.Blocks(), shapeBlockSize, s.Class())
	return ok && cmp.Or(cmp.Compare(perDomain, s.PerDomain()), cmp.Compare(perNode, s.PerNode())) < 0 && !widens(t, s)
}

// widens reports whether a span is narrow and there are disks for its policy.
func widens(t *placement.Table, s safety.Shape) bool {
	n := s.Want()
	return n > 0 && t.Places(n, n, shapeBlockSize, s.Class()) == n
}

// mayWiden is widens with the full disks, which can take a block of the spans that they hold.
func mayWiden(t *placement.Table, s safety.Shape) bool {
	n := s.Want()
	return n > 0 && t.Places(n, n, 0, s.Class()) == n
}

// poll does what is due in the shards that this node leads.
func (w *shapeWalker) poll(ctx context.Context) {
	w.refresh()
	if time.Since(w.grown) < w.sched.cfg.GrowthDelay { // more disks may follow
		return
	}
	var allOpen *placement.Table
	asked := false
	for i := 0; i < eggs.Shards && ctx.Err() == nil; i++ {
		id := eggs.ShardID(i)
		if !w.sched.shards.Leads(id) {
			delete(w.shards, id)
			continue
		}
		p := w.shards[id]
		if p == nil {
			p = &shapePass{}
			w.shards[id] = p
		}
		w.pollOpen(ctx, id, p)
		if w.closed && p.closedSeen != w.changes && p.closedPause.Over(time.Now()) {
			if !asked {
				allOpen, asked = w.sched.allOpen(ctx), true
			}
			w.pollClosed(ctx, id, p, allOpen)
		}
	}
}

// refresh follows the cluster map.
func (w *shapeWalker) refresh() {
	t := NewPlacement(w.sched.c.Routes()).Table()
	if t == w.table {
		return
	}
	if w.table == nil {
		w.shards = map[eggs.ShardID]*shapePass{}
	}
	if w.table == nil || len(t.Open()) > len(w.table.Open()) {
		w.grown = time.Now()
	}
	usable := make(map[uint64]bool, len(t.Open()))
	for _, d := range t.Open() {
		if d.Free >= shapeBlockSize {
			usable[d.Id] = true
		}
	}
	if !maps.Equal(usable, w.usable) {
		w.usable = usable
		w.changes++
	}
	w.table, w.verdict = t, map[safety.Shape]bool{}
}

// improvable reports whether the open disks allow a better shape.
func (w *shapeWalker) improvable(s safety.Shape) bool {
	v, ok := w.verdict[s]
	if !ok {
		v = w.improves(w.table, s)
		w.verdict[s] = v
	}
	return v
}

// pollOpen visits the spans of a shard that the open disks can improve, unless it pauses after a pass.
func (w *shapeWalker) pollOpen(ctx context.Context, id eggs.ShardID, p *shapePass) {
	if !p.pause.Over(time.Now()) {
		crowded := w.sched.shards.Risks(id)&safety.Crowded != 0
		closed := crowded && !p.crowded // a file that was open at the last pass
		if p.crowded = crowded; !closed && len(w.table.Open()) <= p.open && len(w.usable) <= p.usable {
			return
		}
		p.pause = backoff.Pause{}
	}
	p.open, p.usable = len(w.table.Open()), len(w.usable)
	got, local, err := w.sched.shapes(ctx, id)
	var done walked
	if err == nil {
		done, err = w.walk(ctx, id, got, w.improvable)
	}
	longest := fewLongest
	switch {
	case err == nil && done.listed == 0 && local:
		p.pause = backoff.Pause{}
		return
	case done.listed > page:
		longest = manyLongest
	case err != nil:
		longest = retryLongest
	}
	w.logFailure(ctx, id, err)
	p.pause = p.pause.Double(time.Now(), w.sched.cfg.GrowthDelay, longest)
}

// pollClosed visits the spans of a shard that only allOpen could improve. It waits while that is nil.
func (w *shapeWalker) pollClosed(ctx context.Context, id eggs.ShardID, p *shapePass, allOpen *placement.Table) {
	if allOpen == nil {
		return
	}
	got, _, err := w.sched.shapes(ctx, id)
	if got.GetIncomplete() {
		return
	}
	var done walked
	if err == nil {
		wanted := func(s safety.Shape) bool { return !w.improvable(s) && w.improves(allOpen, s) }
		done, err = w.walk(ctx, id, got, wanted)
	}
	if err != nil || !done.complete {
		w.logFailure(ctx, id, err)
		p.closedPause = p.closedPause.Double(time.Now(), retryFirst, manyLongest)
		return
	}
	p.closedSeen = w.changes
	switch { // nearly full disks change often
	case done.listed > page:
		p.closedPause = p.closedPause.Double(time.Now(), retryFirst, manyLongest)
	case done.listed > 0:
		p.closedPause = p.closedPause.Double(time.Now(), retryFirst, fewLongest)
	default:
		p.closedPause = backoff.Pause{}
	}
}

func (w *shapeWalker) logFailure(ctx context.Context, id eggs.ShardID, err error) {
	if err != nil && ctx.Err() == nil {
		w.sched.log.Info("spans could not be "+w.what, "shard", id, "err", err)
	}
}

// allOpen returns a table in which every disk that is not leaving takes blocks. It returns nil during an outage.
func (sc *Scheduler) allOpen(ctx context.Context) *placement.Table {
	routes := sc.c.Routes()
	facts, err := sc.facts.Get(ctx)
	if err != nil || missingDisks(facts, NewPlacement(routes).Table()) > 0 {
		return nil
	}
	leaving, all := clusterfacts.LeavingDisks(facts), &wire.Routes{Nodes: routes.GetNodes()}
	for _, d := range routes.GetDisks() {
		all.Disks = append(all.Disks, &wire.RouteDisk{
			Id: d.Id, Node: d.Node, Class: d.Class, Domain: d.Domain, Capacity: 1 << 40, Free: 1 << 40,
			Writable: leaving[eggs.DiskID(d.Id)] == clusterfacts.Stays,
		})
	}
	return placement.NewTable(all)
}

// missingDisks counts the disks that no live node serves, and whose blocks are not being rebuilt.
func missingDisks(facts *wire.Facts, t *placement.Table) int {
	missing := map[uint64]bool{}
	for d := range t.All() {
		if !t.Alive(eggs.DiskID(d.Id)) {
			missing[d.Id] = true
		}
	}
	for _, d := range facts.GetDisks() {
		if d.Retired || d.Absent {
			delete(missing, d.Id)
		} else if !t.Alive(eggs.DiskID(d.Id)) {
			missing[d.Id] = true
		}
	}
	return len(missing)
}

// shapes returns the shapes of a shard's spans. It may return nil if there are none. local: it took no query.
func (sc *Scheduler) shapes(ctx context.Context, id eggs.ShardID) (_ *wire.ColocatedSpans, local bool, _ error) {
	if got, local := sc.shards.Shapes(id); local {
		return got, true, nil
	}
	got, err := listColocated(ctx, sc.c, id, &wire.ListColocated{})
	return got, false, err
}

// walked is the result of a walk.
type walked struct {
	listed   int  // spans
	complete bool // the shard was led here until the end
}

// walk visits the spans of the wanted shapes, those with most blocks on one node first. It continues after a file that
// fails, and returns why one did.
func (w *shapeWalker) walk(
	ctx context.Context, id eggs.ShardID, all *wire.ColocatedSpans, wanted func(safety.Shape) bool,
) (done walked, err error) {
	var shapes []safety.Shape
	for _, s := range all.GetShapes() {
		if wanted(safety.Shape(s)) {
			shapes = append(shapes, safety.Shape(s))
		}
	}
	if len(shapes) == 0 {
		return walked{complete: true}, nil
	}
	slices.SortStableFunc(shapes, func(a, b safety.Shape) int { return b.PerNode() - a.PerNode() })
	var group errgroup.Group
	group.SetLimit(w.sched.window())
	for _, shape := range shapes {
		for v, end := (&wire.ListColocated{Shape: uint32(shape), Limit: page}), false; !end; {
			if !w.sched.shards.Leads(id) {
				return done, group.Wait()
			}
			got, err := listColocated(ctx, w.sched.c, id, v)
			if err != nil {
				return done, cmp.Or(group.Wait(), err)
			}
			spans := got.GetSpans()
			n := len(spans.GetFiles())
			if end = n == 0 || spans.End; !end {
				v.After, v.AfterOffset = spans.Files[n-1], spans.Offsets[n-1]
			}
			done.listed += n
			for _, r := range spanRanges(spans) {
				group.Go(bug.Task(ctx, func() error { return w.sched.eachIn(ctx, r, w.span) }))
			}
		}
	}
	done.complete = true
	return done, group.Wait()
}

// spanRange is a part of a file.
type spanRange struct {
	file        eggs.InodeID
	first, last int64 // offsets of spans
}

// spanRanges puts up to rangeSpans listed spans of each file together.
func spanRanges(got *wire.NarrowSpans) (all []spanRange) {
	spans := 0
	for i, f := range got.GetFiles() {
		at := int64(got.Offsets[i])
		if n := len(all); n > 0 && all[n-1].file == eggs.InodeID(f) && spans < rangeSpans {
			all[n-1].last, spans = at, spans+1
			continue
		}
		all, spans = append(all, spanRange{file: eggs.InodeID(f), first: at, last: at}), 1
	}
	return all
}

// eachIn calls f for the spans of a range.
func (sc *Scheduler) eachIn(ctx context.Context, r spanRange, f func(context.Context, *client.BlockSpan) error) error {
	return sc.eachSpan(ctx, r.file, r.first, r.last, func(b *client.BlockSpan) error {
		if b.Offset > r.last {
			return nil
		}
		return f(ctx, b)
	})
}
