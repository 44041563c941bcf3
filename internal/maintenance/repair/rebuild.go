package repair

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/clusterfacts"
)

// maxListings is how many files' spans a pass lists at a time. Each listing holds one page of spans.
const maxListings = 32

// resurveyLongest bounds the pause before a round returns to a shard in which it has left dead blocks. It starts at
// retryFirst, and grows so far that files that always fail leave time for the later passes.
const resurveyLongest = 4 * time.Hour

// round repairs until it finds nothing more. Each pass that has work scans its shards one after the other, in a
// goroutine of its own; the gate suspends it while a more urgent one has work. So a pass keeps its place when disks
// leave meanwhile, and a round holds only a page of each index.
type round struct {
	sched    *Scheduler
	takes    func(eggs.ShardID) bool
	only     []eggs.DiskID // nil: all disks that are leaving
	failFast bool          // end when a shard does not answer

	leaving atomic.Pointer[map[eggs.DiskID]clusterfacts.Leaving]
	down    atomic.Pointer[map[eggs.DiskID]bool] // see downDisks
	gate    gate
	tasks   sync.WaitGroup
	start   func(pass)    // starts the goroutine of a pass
	cancel  func()        // ends all passes
	idle    chan struct{} // signaled when active becomes 0

	// Of the goroutine of run.
	version   uint64 // of the facts
	confirmed uint64 // Scheduler.confirmed
	taken     [eggs.Shards]bool

	mu        sync.Mutex
	scheduled [passes][]eggs.ShardID
	scanning  [passes]bool
	active    int                // passes that are scanning, and files
	files     int                // that are being listed or repaired
	queue     [eggs.Shards]queue // what the survey has counted
	queued    int                // the sum of these
	postponed [eggs.Shards]postponement
	waiting   [eggs.Shards][]Waiting // by pass; nil: the shard was not surveyed
	done      int                    // spans that got new blocks
	failed    error                  // why the last file that failed did
	noSpace   error                  // why the last span that waits does
	skipped   bool                   // a file was left out that must soon be tried again
	err       error                  // why a shard could not be scanned, or the round has ended early
}

// queue is the files of a shard that are not done.
type queue struct {
	files int
	last  eggs.InodeID // later ones were not counted
}

// postponement says when a round surveys a shard again.
type postponement struct {
	pending bool
	pause   backoff.Pause
}

// postpone notes that a pass has left work in a shard. A round can take days, and dead blocks must not wait for the
// next one.
func (r *round) postpone(p pass, s eggs.ShardID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if x := &r.postponed[s]; p != drain && !x.pending {
		x.pending, x.pause = true, x.pause.Double(time.Now(), retryFirst, resurveyLongest)
	}
}

// resumes reports whether the postponed work of a shard is due, once for each postponement.
func (r *round) resumes(s eggs.ShardID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := &r.postponed[s]
	due := x.pending && x.pause.Over(time.Now())
	x.pending = x.pending && !due
	return due
}

// run returns when all passes have ended. The error is why a shard was not searched.
func (r *round) run(parent context.Context) error {
	ctx, cancel := context.WithCancel(parent)
	defer func() { // no task may outlive a panic
		cancel()
		r.tasks.Wait()
		r.sched.queue.Store(0)
	}()
	r.idle, r.cancel = make(chan struct{}, 1), cancel
	r.start = func(p pass) {
		r.tasks.Go(func() {
			var listings errgroup.Group
			r.endOnPanic(ctx, func() { r.scanAll(ctx, p, &listings) })
			listings.Wait()
		})
	}
	r.sched.verifyReports(ctx)
	r.confirmed = r.sched.confirmed.Load()
	for _, id := range r.sched.reports.list(true) {
		if !r.takes(id.Shard()) {
			r.sched.reports.forget(id) // the shard's leader finds it in the index
		}
	}
	if err := r.refresh(ctx); err != nil {
		return err
	}
	tick := time.NewTicker(r.sched.cfg.Interval)
	defer tick.Stop()
	for ctx.Err() == nil && r.busy() {
		select {
		case <-tick.C:
			_ = r.refresh(ctx) // it goes on with the facts that it has
		case <-r.idle:
		case <-ctx.Done():
		}
	}
	r.tasks.Wait()
	if parent.Err() != nil {
		return &eggs.Error{Op: "repair.Migrate", Kind: eggs.Canceled, Err: parent.Err()}
	}
	return r.err
}

// endOnPanic runs a goroutine of the round. A panic ends the whole round, whose counts and gate may be wrong.
func (r *round) endOnPanic(ctx context.Context, f func()) {
	if err := bug.Contain(ctx, func() error { f(); return nil }); err != nil {
		r.cancel()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.err = err
	}
}

// foundNothing reports whether a round that has ended had no span to repair, and has left none for later.
func (r *round) foundNothing() bool {
	return r.done == 0 && r.failed == nil && r.noSpace == nil && !r.skipped
}

func (r *round) busy() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.active > 0
}

// refresh schedules passes for what is new: disks that leave, fail or return, shards that are led here, confirmed
// damage. It also returns to postponed shards.
func (r *round) refresh(ctx context.Context) error {
	sc := r.sched
	facts, err := sc.facts.Get(ctx)
	if err != nil {
		return err
	}
	r.gate.resize(sc.window())
	sc.waiting.observe(facts.GetVersion(), NewPlacement(sc.c.Routes()).space.roomy)
	more := false
	if before := r.leaving.Load(); before == nil || facts.GetVersion() != r.version {
		leaving := clusterfacts.LeavingDisks(facts)
		maps.DeleteFunc(leaving, func(d eggs.DiskID, _ clusterfacts.Leaving) bool {
			return r.only != nil && !slices.Contains(r.only, d)
		})
		for d, why := range leaving {
			more = more || before != nil && why > (*before)[d]
		}
		down := downDisks(facts)
		if before != nil && !maps.Equal(down, *r.down.Load()) {
			more = true
		}
		r.down.Store(&down)
		r.leaving.Store(&leaving)
		sc.onDisks.track(leaving)
		r.version = facts.GetVersion()
	}
	if more {
		sc.left.Clear() // these files may be in greater danger now
	}
	var shards []eggs.ShardID
	for i := range eggs.Shards {
		was := r.taken[i]
		if r.taken[i] = r.takes(eggs.ShardID(i)); r.taken[i] && (more || !was || r.resumes(eggs.ShardID(i))) {
			shards = append(shards, eggs.ShardID(i))
		} else if was && !r.taken[i] {
			r.update(func() { r.setQueue(eggs.ShardID(i), 0) })
		}
	}
	r.schedule(survey, shards...)
	if n := sc.confirmed.Load(); n != r.confirmed {
		r.confirmed = n
		for _, id := range sc.reports.list(true) {
			r.schedule(newDamage, id.Shard())
		}
	}
	return nil
}

// schedule has a pass scan shards. A shard that it is scanning now is scanned once more afterwards.
func (r *round) schedule(p pass, shards ...eggs.ShardID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range shards {
		if !slices.Contains(r.scheduled[p], s) {
			r.scheduled[p] = append(r.scheduled[p], s)
		}
	}
	if len(shards) > 0 && !r.scanning[p] {
		r.scanning[p] = true
		r.active++
		r.gate.open(p)
		r.start(p)
	}
}

// nextShard returns the next shard of a pass. Without one, the pass has stopped scanning.
func (r *round) nextShard(ctx context.Context, p pass) (s eggs.ShardID, ok bool) {
	// More urgent passes schedule this one for each span that they leave to it, and one scan should serve them all.
	if p.hasParity() && r.gate.enter(ctx, p) {
		r.gate.leave()
	}
	r.update(func() {
		if ok = len(r.scheduled[p]) > 0; ok {
			s, r.scheduled[p] = r.scheduled[p][0], r.scheduled[p][1:]
		}
		r.scanning[p] = ok
	})
	return s, ok
}

// scanAll is the goroutine of a pass.
func (r *round) scanAll(ctx context.Context, p pass, listings *errgroup.Group) {
	listings.SetLimit(max(r.sched.cfg.Parallel, min(r.sched.window()/8, maxListings)))
	for s, ok := r.nextShard(ctx, p); ok; s, ok = r.nextShard(ctx, p) {
		if ctx.Err() != nil || !r.takes(s) {
			r.postpone(p, s) // it may be led here again before refresh notices
			continue
		}
		if err := bug.Contain(ctx, func() error { return r.scan(ctx, p, s, listings) }); err != nil {
			r.postpone(p, s)
			r.update(func() {
				r.err = cmp.Or(r.err, err)
				r.setQueue(s, 0)
			})
			if r.failFast {
				r.cancel()
			}
		}
	}
	listings.Wait()
	r.gate.close(p)
	r.update(func() { r.active-- })
}

// scan lists the files of a shard that may have spans of the pass.
func (r *round) scan(ctx context.Context, p pass, shard eggs.ShardID, listings *errgroup.Group) error {
	var needed [passes]bool
	count := 0
	for c, err := range r.candidates(ctx, p, shard) {
		if err != nil {
			return err
		}
		if ctx.Err() != nil || !r.takes(shard) {
			r.postpone(p, shard)
			return nil
		}
		if r.sched.transient.Pauses(c.file) {
			if c.mayHave(noParityLeft) {
				r.postpone(p, shard)
			}
			continue
		}
		if p == survey {
			for _, later := range []pass{noParityLeft, drain} {
				needed[later] = r.due(c, later) || needed[later]
			}
			if r.due(c, c.countedBy()) {
				count++
				r.update(func() {
					r.queue[shard].last = max(r.queue[shard].last, c.file)
					r.setQueue(shard, max(count, r.queue[shard].files))
				})
			}
		}
		if r.due(c, p) {
			f := r.fileBegan(c, p)
			listings.Go(func() error {
				r.endOnPanic(ctx, func() { f.run(ctx, func() error { f.list(ctx, c); return nil }) })
				return nil
			})
		}
	}
	if p == survey {
		r.update(func() { r.setQueue(shard, count) })
	}
	for later, has := range needed {
		if has {
			r.schedule(pass(later), shard)
		}
	}
	return nil
}

// due reports whether a pass has to list the spans of a file now.
func (r *round) due(c candidate, p pass) bool {
	if !c.mayHave(p) {
		return false
	}
	paused := r.sched.left.Pauses(fileInPass{c.file, p})
	for later := p + 1; p == noParityLeft && later.hasParity(); later++ { // it would only schedule that pass again
		paused = paused || r.sched.left.Pauses(fileInPass{c.file, later})
	}
	if paused {
		r.update(func() { r.skipped = true })
		r.postpone(p, c.file.Shard())
	}
	return !paused
}

func (r *round) fileBegan(c candidate, p pass) *fileRepair {
	f := &fileRepair{fileInPass: fileInPass{c.file, p}, r: r, confirmed: r.sched.reports.of(c.file), running: 1}
	r.update(func() {
		r.active++
		r.files++
		mayBeLast := p == drain
		if len(c.draining) == 0 {
			mayBeLast = p.byParity()
		}
		f.queued = mayBeLast && c.file <= r.queue[c.file.Shard()].last
	})
	return f
}

func (r *round) fileEnded(f *fileRepair) {
	r.update(func() {
		r.active--
		r.files--
		doneEarlier := f.pass.hasParity() && !f.started
		if shard := f.file.Shard(); f.queued && !f.deferred && !doneEarlier {
			r.setQueue(shard, max(r.queue[shard].files-1, 0))
		}
	})
}

// setQueue sets how many files of a shard are not done. The caller holds r.mu.
func (r *round) setQueue(s eggs.ShardID, files int) {
	r.queued += files - r.queue[s].files
	r.queue[s].files = files
}

// update calls change with r.mu held, and publishes the result.
func (r *round) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	r.sched.queue.Store(int64(max(r.queued, r.files)))
	if r.active == 0 {
		select {
		case r.idle <- struct{}{}:
		default:
		}
	}
}
