package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

// prune is the workload in which a job on a mount writes its result into a directory, while an S3 client deletes the
// only object there. The gateway then removes the directory if that is empty. The workload's directory is the bucket.
type prune struct {
	shared
	s3   S3
	jobs atomic.Int64
}

// The moments at which a job's object is deleted.
const (
	duringOpen = iota
	whileOpen
	duringClose
	moments
)

const (
	prunePauses = 6 // between jobs, in units of Env.Pace
	// s3Limit is the time limit of an S3 request. Each of its steps may wait 30 s for the cluster.
	s3Limit = 2 * time.Minute
)

// Setup starts the gateway, and fails unless that removes a directory without a writer.
func (w *prune) Setup(ctx context.Context, e *Env) (err error) {
	if w.s3, err = e.StartGateway(ctx); err != nil {
		return err
	}
	for _, method := range []string{http.MethodPut, http.MethodDelete} {
		if err := w.s3.do(method, e.Path+"/unused/old"); err != nil {
			return err
		}
	}
	switch _, err = e.Clients[0].Lookup(ctx, e.Base, "unused"); {
	case err == nil:
		return errors.New("the gateway keeps empty directories, so this workload would show nothing")
	case errors.Is(err, eggs.NotExist):
		return nil
	}
	return err
}

func (w *prune) Run(ctx context.Context, e *Env) {
	w.repeat(ctx, e, prunePauses, func(p *program) { w.job(ctx, p, p.rng().IntN(moments)) })
}

func (w *prune) job(ctx context.Context, p *program, moment int) bool {
	key := fmt.Sprint("job", w.jobs.Add(1))
	if !w.request(p, http.MethodPut, key, false) {
		return false
	}
	var deleting sync.WaitGroup
	defer deleting.Wait()
	deleteAt := func(now int) {
		if now == moment {
			deleting.Go(func() { w.request(p, http.MethodDelete, key, now == whileOpen) })
		}
	}
	return p.record(p.add(key), func(ev *history.Event) error {
		q := p.begin("open", key)
		q.Lines = ev.Lines
		deleteAt(duringOpen)
		if _, err := p.ask(q); err != nil {
			return err
		}
		p.hold(ctx, 2)
		deleteAt(whileOpen)
		deleting.Wait()
		deleteAt(duringClose)
		_, err := p.ask(request{Op: "close"})
		return err
	}) == history.OK
}

// request records an S3 request for the object of a job, and reports whether it succeeded. open says that the job has
// its file open until the request has ended.
func (w *prune) request(p *program, method, key string, open bool) bool {
	ev := history.Event{Workload: w.name, Process: p.mount, Op: strings.ToLower(method), Key: key, Flag: open}
	return p.record(ev, func(*history.Event) error { return w.s3.do(method, p.e.Path+"/"+key+"/old") }) == history.OK
}

func (w *prune) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	return errors.Join(w.progress(ctx, e, func(p *program) bool { return w.job(ctx, p, whileOpen) }), w.readFinal(e))
}

func (w *prune) Check(events []history.Event, _ string) []check.Verdict {
	return []check.Verdict{check.Kept(w.name, events), check.Pruned(w.name, events)}
}
