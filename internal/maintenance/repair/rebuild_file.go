package repair

import (
	"context"
	"maps"
	"slices"
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
)

// fileInPass identifies the work on one file in one pass.
type fileInPass struct {
	file eggs.InodeID
	pass pass
}

// fileRepair is that work. It ends when the file is listed and all its spans of the pass are done.
type fileRepair struct {
	fileInPass
	r         *round
	confirmed reports
	queued    bool // it may end the file's time in the round's queue
	deferred  bool // the listing has left spans with dead blocks to a later pass

	mu      sync.Mutex
	running int   // spans, and 1 for the listing
	started bool  // it had a span of the pass
	err     error // why the last span that failed did
	stopped bool  // the next span would fail in the same way
}

// run does the listing, or the repair of a span. A panic in that work costs only the file.
func (f *fileRepair) run(ctx context.Context, work func() error) {
	f.fail(bug.Contain(ctx, work))
	f.end(ctx)
}

// list starts the repair of the file's spans that belong to the pass. They run concurrently, also after it returns.
func (f *fileRepair) list(ctx context.Context, c candidate) {
	r, sc := f.r, f.r.sched
	disks, least := c.filter(f.pass)
	unseen := maps.Clone(f.confirmed)
	for s, err := range spansOn(ctx, sc.c, f.file, disks, least) {
		if err != nil {
			f.fail(err)
			return
		}
		for _, b := range s.Blocks {
			delete(unseen, b.Block)
		}
		if !f.belongs(c, s) {
			continue
		}
		if !r.takes(f.file.Shard()) {
			r.postpone(f.pass, f.file.Shard())
			return
		}
		if !r.gate.enter(ctx, f.pass) {
			return
		}
		if !f.begin() {
			r.gate.leave()
			return
		}
		r.tasks.Go(func() {
			r.endOnPanic(ctx, func() {
				defer r.gate.leave()
				f.run(ctx, func() error { return f.span(ctx, s) })
			})
		})
	}
	if disks == nil { // the file has these blocks no more
		maps.DeleteFunc(unseen, func(_ uint64, confirmed bool) bool { return !confirmed })
		sc.reports.forgetBlocks(f.file, slices.Collect(maps.Keys(unseen)))
	}
}

// belongs reports whether a span is to be repaired in this pass, and schedules the later pass that it needs otherwise.
// A span can be more urgent than the indexes suggest, as when that of damaged files is not read. Its own pass does not
// list the file then, so this one takes it.
func (f *fileRepair) belongs(c candidate, s *client.BlockSpan) bool {
	isBad := func(i int) bool { return f.suspect(s, s.Blocks[i].Block) }
	need := f.r.needs(s, isBad)
	if len(need.at) == 0 {
		return false
	}
	p := f.r.passOf(c, s, need.dead, isBad)
	if f.pass == newDamage {
		hasDamage := slices.ContainsFunc(need.at, isBad)
		if !hasDamage || !f.r.gate.openBetween(newDamage, p) {
			return hasDamage
		}
	}
	if f.pass != survey && p > f.pass && p.byParity() {
		f.deferred = true
		f.r.schedule(p, f.file.Shard())
	}
	return p == f.pass || p < f.pass && !c.mayHave(p)
}

func (f *fileRepair) suspect(s *client.BlockSpan, block uint64) bool {
	return f.confirmed[block] || slices.Contains(s.Damaged, block)
}

// needs returns which blocks of a span are on leaving disks, or bad.
func (r *round) needs(s *client.BlockSpan, isBad func(position int) bool) replacement {
	need := replacement{repair: true}
	for i, b := range s.Blocks {
		why, bad := r.whyLeaves(eggs.DiskID(b.Disk)), isBad(i)
		if why == clusterfacts.Stays && !bad {
			continue
		}
		need.at = append(need.at, i)
		if why.Dead() || bad {
			need.dead++
		}
	}
	return need
}

// whyLeaves returns why blocks leave a disk. The cluster map knows sooner than the facts that an absent disk is back.
func (r *round) whyLeaves(disk eggs.DiskID) clusterfacts.Leaving {
	why := (*r.leaving.Load())[disk]
	if why == clusterfacts.Absent && NewPlacement(r.sched.c.Routes()).table.Alive(disk) {
		return clusterfacts.Stays
	}
	return why
}

// sortNeed tells the reasons of the result of needs apart.
func (r *round) sortNeed(s *client.BlockSpan, isBad func(position int) bool) (need spanNeed) {
	missing, down := 0, *r.down.Load()
	for i, b := range s.Blocks {
		why := r.whyLeaves(eggs.DiskID(b.Disk))
		need.absent = need.absent || why == clusterfacts.Absent
		leaves := why != clusterfacts.Stays
		lacks := isBad(i) || down[eggs.DiskID(b.Disk)]
		switch {
		case leaves && lacks:
			need.dead = append(need.dead, i)
		case leaves:
			need.draining = append(need.draining, i)
		case isBad(i):
			need.damaged = append(need.damaged, i)
		}
		if lacks {
			missing++
		}
	}
	need.down = len(down)
	need.noParity = missing > 0 && missing >= int(s.Parity.P)
	return need
}

// span repairs one span, as far as there is space. The next round finds the rest.
func (f *fileRepair) span(ctx context.Context, s *client.BlockSpan) error {
	sc := f.r.sched
	// A block may be back, as from a copy of its disk.
	found := sc.check(ctx, s, func(block uint64) bool { return f.suspect(s, block) }, nil)
	sc.tryRecord(ctx, s, found)
	isBad := func(i int) bool { return found[i] == damaged || found[i] == noAnswer }
	if all := f.r.needs(s, isBad); len(all.at) > 0 {
		need := f.r.sortNeed(s, isBad)
		part := NewPlacement(sc.c.Routes()).fit(s, need)
		if len(part.at) == 0 {
			f.r.wait(f.fileInPass, s, need)
			return nil
		}
		part.dead = all.dead
		err := sc.replace(ctx, s, part)
		if eggs.KindOf(err) == eggs.NoSpace && len(need.damaged) == 0 { // the cluster map was behind
			f.r.wait(f.fileInPass, s, need)
			f.r.update(func() { f.r.skipped = f.r.skipped || need.noParity })
			return nil
		}
		if err != nil {
			return err
		}
		if len(need.damaged) == 0 {
			sc.waiting.lower(f.file.Shard(), waitingOf(s, need))
		}
		sc.onDisks.subtract(s, part.at)
		f.r.update(func() { f.r.done++ })
	}
	confirmed := slices.DeleteFunc(s.BlockIDs(), func(block uint64) bool { return !f.confirmed[block] })
	sc.reports.forgetBlocks(f.file, confirmed)
	return nil
}

// begin counts a span as running, unless the file has been given up.
func (f *fileRepair) begin() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.stopped {
		f.running++
		f.started = true
	}
	return !f.stopped
}

// fail notes the error of a span or of the listing, which may be nil.
func (f *fileRepair) fail(err error) {
	if err == nil || eggs.KindOf(err) == eggs.Conflict { // another scheduler was faster
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.stopped {
		f.err, f.stopped = err, !lost(err)
	}
}

// end notes that a span or the listing has ended. After the last one it decides when the file is tried again.
func (f *fileRepair) end(ctx context.Context) {
	f.mu.Lock()
	f.running--
	last := f.running == 0
	f.mu.Unlock()
	if !last {
		return
	}
	r, sc := f.r, f.r.sched
	defer r.fileEnded(f)
	if f.err != nil {
		r.postpone(f.pass, f.file.Shard())
	}
	switch kind := eggs.KindOf(f.err); {
	case ctx.Err() != nil:
	case f.err == nil && !f.started && f.pausesElsewhere():
		sc.left.Failed(f.fileInPass) // it stays in the index, and would be listed in every round
	case f.err == nil:
		sc.left.Forget(f.fileInPass)
	case kind == eggs.NotExist:
		sc.reports.forget(f.file)
	case kind == eggs.Permission: // the file has no certified span, or is being destroyed
		sc.transient.Failed(f.file)
	default:
		sc.count.failed.Add(1)
		sc.left.Failed(f.fileInPass)
		sc.notify(f.err)
		r.update(func() { r.failed = f.err })
	}
}

// pausesElsewhere reports whether the file has failed in another pass, and this one needs a pause of its own for that.
// Among the passes by parity, round.due suffices.
func (f *fileRepair) pausesElsewhere() bool {
	if f.pass.hasParity() || f.deferred {
		return false
	}
	for p := range passes {
		if p != f.pass && f.r.sched.left.Pauses(fileInPass{f.file, p}) {
			return true
		}
	}
	return false
}
