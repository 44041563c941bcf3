package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

// slots is the workload in which programs on all mounts keep one changeable file open for reading and writing, and use
// overlapping and neighbouring parts of it without locks.
type slots struct {
	shared
	descriptors atomic.Int64
}

const (
	slotPrograms = 2  // on each mount
	slotCount    = 24 // of a file, which is then too large to be stored inline
	maxSlotRun   = 4  // slots of one read or write
	maxSlotCalls = 40 // between open(2) and close(2)
)

func (*slots) Setup(ctx context.Context, e *Env) error { return e.Set(ctx, e.Path, "files=changeable") }

func (w *slots) Run(ctx context.Context, e *Env) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for range slotPrograms {
		wg.Go(func() { w.repeat(ctx, e, 1, func(p *program) { w.use(ctx, p, maxSlotCalls) }) })
	}
}

// use opens the file, makes up to maxCalls random calls of which the first is a write, and closes it. It reports
// whether all have succeeded.
func (w *slots) use(ctx context.Context, p *program, maxCalls int) bool {
	const key = "file"
	descriptor := int(w.descriptors.Add(1))
	p.random = rand.New(rand.NewPCG(p.e.Seed, uint64(descriptor)))
	own := func(ev history.Event) history.Event {
		ev.Process = descriptor
		return ev
	}
	ok := p.do(own(p.event("open", key)), p.begin("open", key))
	for i, calls := 0, 1+p.rng().IntN(maxCalls); ok && i < calls && ctx.Err() == nil; i++ {
		n := 1 + p.rng().IntN(maxSlotRun)
		first := p.rng().IntN(slotCount - n + 1)
		switch x := p.rng().IntN(10); {
		case i == 0 || x < 5:
			ev := own(p.add(key))
			ev.Value, ev.Size = uint64(first), int64(n)
			ok = p.do(ev, request{Op: "pwrite", Lines: ev.Lines, Offset: first, Size: n})
		case x < 9:
			ok = p.record(own(p.event("read", key)), func(ev *history.Event) error {
				a, err := p.ask(request{Op: "pread", Offset: first, Size: n})
				ev.Lines, ev.Damage = a.Lines, a.Damage
				return err
			}) == history.OK
		default:
			ok = p.do(own(p.event("sync", key)), request{Op: "fsync"})
		}
		p.pause(ctx, 1)
	}
	return ok && p.do(own(p.event("close", key)), request{Op: "close"})
}

func (w *slots) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	return errors.Join(w.progress(ctx, e, func(p *program) bool { return w.use(ctx, p, 1) }), w.readFinal(e))
}

func (w *slots) Check(events []history.Event, _ string) []check.Verdict {
	return []check.Verdict{check.Slots(w.name, events), check.Errors(w.name, events, "EIO")}
}

// overwrite is the workload in which a program on each mount replaces the same write-once file, as cp(1) does.
type overwrite struct{ shared }

const (
	overwrittenFile = "file"
	overwritePauses = 4 // in units of Env.Pace
)

// Setup retains old versions, since a paused mount may be reading one.
func (*overwrite) Setup(ctx context.Context, e *Env) error { return e.Keep(ctx, e.Path, time.Hour) }

func (w *overwrite) Run(ctx context.Context, e *Env) {
	w.repeat(ctx, e, overwritePauses, func(p *program) { w.replace(ctx, p) })
}

func (w *overwrite) replace(ctx context.Context, p *program) bool {
	defer p.read("read", overwrittenFile)
	ev, q := p.add(overwrittenFile), p.begin("open", overwrittenFile)
	q.Lines = ev.Lines
	if !p.do(ev, q) {
		return false
	}
	p.hold(ctx, overwritePauses)
	ev.Op = "close"
	return p.do(ev, request{Op: "close"})
}

func (w *overwrite) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	return errors.Join(w.progress(ctx, e, func(p *program) bool { return w.replace(ctx, p) }), w.readFinal(e))
}

func (w *overwrite) Check(events []history.Event, _ string) []check.Verdict {
	return []check.Verdict{check.Replaced(w.name, events), check.Errors(w.name, events, "EIO")}
}
