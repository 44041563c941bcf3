package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	undeleteDirs    = 3
	undeleteWorkers = 3
	undeleteFiles   = 8         // of one worker
	undeleteKeep    = time.Hour // longer than any run
)

// undelete removes files and brings them back, repeatedly. Each file belongs to one worker, which does one thing
// after another to it. So the right answer is always known.
type undelete struct {
	store
	mine [undeleteWorkers][]removable
}

type removable struct {
	written
	gone bool
}

func (*undelete) Name() string { return "undelete" }

func (w *undelete) Setup(ctx context.Context, e *Env) (err error) {
	w.name = w.Name()
	if err := e.Keep(ctx, e.Path, undeleteKeep); err != nil {
		return err
	}
	w.dirs, err = e.folders(ctx, undeleteDirs)
	return err
}

func (w *undelete) Run(ctx context.Context, e *Env) {
	e.workers(ctx, undeleteWorkers, func(p int, c *client.Client, rng *rand.Rand) {
		mine := &w.mine[p]
		if len(*mine) < undeleteFiles && rng.IntN(3) == 0 || len(*mine) == 0 {
			f := w.newFile(e, rng, rng.IntN(30<<10))
			if w.write(e, c, p, f, false) == nil {
				*mine = append(*mine, removable{written: f})
			}
			return
		}
		i := rng.IntN(len(*mine))
		f := &(*mine)[i]
		ev := history.Event{Workload: w.name, Process: p, Name: f.name}
		switch {
		case rng.IntN(3) == 0:
			w.read(e, c, p, "read", f.written)
			return
		case f.gone:
			ev.Op = "restore"
		default:
			ev.Op = "unlink"
		}
		err := e.record(ev, func(ctx context.Context, _ *history.Event) error {
			if f.gone {
				return c.Restore(ctx, path.Join(e.Path, fmt.Sprint(f.dir), f.name), client.Restore{})
			}
			return c.Unlink(ctx, w.dirs[f.dir], f.name, 0)
		})
		switch {
		case err == nil:
			f.gone = !f.gone
		case eggs.KindOf(err) != eggs.Unavailable && eggs.KindOf(err) != eggs.Timeout: // its state is unknown now
			*mine = append((*mine)[:i], (*mine)[i+1:]...)
		}
	})
}

// Final reads all files, removed ones too.
func (w *undelete) Final(ctx context.Context, e *Env) error { return w.readAll(ctx, e, true) }

func (w *undelete) Check(events []history.Event, _ string) []check.Verdict {
	return check.Undeleted(w.name, events)
}
