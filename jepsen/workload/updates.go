package workload

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

// updates is a workload in which a program on each mount reads one shared state, waits, and writes it back with one
// more line. The state is a counter, a database or a branch. A lost update is a missing line.
type updates struct {
	shared
	file       string
	changeable bool // the directory has the policy files=changeable
	readers    bool // each mount has a second program, which only reads
	// optimistic programs hold no lock between their read and their write. They all start at once, so that they race.
	optimistic bool
	// lockFiles outlive a program that fails. They are removed while no program runs, as an operator would do it.
	lockFiles bool
	evicted   string // the errors and signals that a program may get when its mount was evicted, separated by spaces

	running sync.RWMutex
	stale   atomic.Bool // a program has failed since lock files were last removed
}

// Mean pauses, in units of Env.Pace.
const (
	updatePauses = 3
	readerPauses = 6
	racePauses   = 16 // between the rounds of optimistic programs
)

func (w *updates) Setup(ctx context.Context, e *Env) error {
	if w.changeable {
		if err := e.Set(ctx, e.Path, "files=changeable"); err != nil {
			return err
		}
	}
	p := w.program(e, 0)
	defer p.exit()
	_, err := p.ask(p.begin("init", w.file))
	return err
}

func (w *updates) Run(ctx context.Context, e *Env) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if w.readers {
		wg.Go(func() { w.repeat(ctx, e, readerPauses, func(p *program) { p.read("read", w.file) }) })
	}
	if !w.optimistic {
		w.repeat(ctx, e, updatePauses, func(p *program) { w.update(ctx, p) })
		return
	}
	w.repeat(ctx, e, 0, func(p *program) {
		if p.nextRound(ctx, racePauses); ctx.Err() == nil {
			w.update(ctx, p)
		}
	})
}

// update adds one line, and reports whether that was acknowledged.
func (w *updates) update(ctx context.Context, p *program) bool {
	if w.lockFiles {
		w.removeStaleLocks(p)
		w.running.RLock()
		defer w.running.RUnlock()
	}
	ask := func(q request) (answer, error) {
		a, err := p.ask(q)
		if err != nil && !a.Refused && !a.Absent {
			w.stale.Store(true)
		}
		return a, err
	}
	hold := p.event("hold", w.file)
	if p.record(p.event("read", w.file), func(ev *history.Event) error {
		a, err := ask(p.begin("take", w.file))
		ev.Lines, ev.Damage, hold.Value = a.Lines, a.Damage, uint64(ev.Begin)
		return err
	}) != history.OK {
		return false
	}
	if !w.optimistic {
		p.record(hold, func(*history.Event) error { p.hold(ctx, 1); return nil })
	}
	return p.record(p.add(w.file), func(ev *history.Event) error {
		_, err := ask(request{Op: "commit", Name: w.file, Lines: ev.Lines})
		return err
	}) == history.OK
}

func (w *updates) removeStaleLocks(p *program) {
	if !w.stale.Load() {
		return
	}
	w.running.Lock()
	defer w.running.Unlock()
	if w.stale.Load() && p.do(p.event("unlock", w.file), p.begin("unlock", w.file)) {
		w.stale.Store(false)
	}
}

// Final updates and reads the state through each mount. The reads are in turn, since they may exclude each other.
func (w *updates) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	err := w.progress(ctx, e, func(p *program) bool { return w.update(ctx, p) })
	return errors.Join(err, w.progress(ctx, e, func(p *program) bool { p.read("final", w.file); return true }))
}

func (w *updates) Check(events []history.Event, _ string) []check.Verdict {
	all := []check.Verdict{check.Serial(w.name, events), check.Errors(w.name, events, strings.Fields(w.evicted)...)}
	if !w.optimistic {
		all = append(all, check.Exclusive(w.name, events))
	}
	return all
}
