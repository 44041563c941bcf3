package treewalk

import (
	"context"
	"sync"
	"sync/atomic"

	"eggsfs/eggs"
)

// Workers limits the goroutines of a recursive walk. A task for which no worker is idle runs in its caller, so there is
// no queue and no deadlock. With nil or zero workers all tasks do, which is a serial depth-first walk.
type Workers struct{ idle atomic.Int64 }

// NewWorkers returns n workers, besides the goroutine that uses them.
func NewWorkers(n int) *Workers {
	w := &Workers{}
	w.idle.Store(int64(n))
	return w
}

func (w *Workers) tryTake() bool {
	for w != nil {
		n := w.idle.Load()
		if n <= 0 {
			break
		}
		if w.idle.CompareAndSwap(n, n-1) {
			return true
		}
	}
	return false
}

// Group is the tasks of one call of Workers.Run.
type Group struct {
	workers *Workers
	ctx     context.Context
	stop    context.CancelFunc
	tasks   sync.WaitGroup
	forked  atomic.Bool // a task has run in a worker
	err     atomic.Pointer[error]
}

// Run calls start, and waits for the tasks of its group. It returns the first error, which also ends their context.
// A task may call Run, to do something after its subtasks. While it waits for them, it does not count as a worker.
func (w *Workers) Run(ctx context.Context, start func(context.Context, *Group) error) error {
	g := &Group{workers: w}
	g.ctx, g.stop = context.WithCancel(ctx)
	defer g.stop()
	g.record(start(g.ctx, g))
	if g.forked.Load() {
		w.idle.Add(1)
		g.tasks.Wait()
		w.idle.Add(-1)
	}
	return g.failure()
}

// Go gives a task to an idle worker, or else runs it. The group's tasks may call it, too. It returns an error once the
// group has failed, and then starts no task.
func (g *Group) Go(task func() error) error {
	switch {
	case g.ctx.Err() != nil:
	case g.workers.tryTake():
		g.forked.Store(true)
		g.tasks.Go(func() {
			defer g.workers.idle.Add(1)
			g.record(task())
		})
	default:
		g.record(task())
	}
	return g.failure()
}

func (g *Group) record(err error) {
	if err != nil {
		g.err.CompareAndSwap(nil, new(err))
		g.stop()
	}
}

func (g *Group) failure() error {
	ended := g.ctx.Err() // read first: record ends the context after it has stored its error
	if err := g.err.Load(); err != nil {
		return *err
	}
	if ended != nil {
		return &eggs.Error{Op: "treewalk.Below", Kind: eggs.Canceled, Err: ended}
	}
	return nil
}
