package acceptance

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/report"
	"eggsfs/jepsen/workload"
)

const (
	// The turns of a workload's workers in a whole run. The history takes about 1.5 kB of memory for each.
	fileTurns, metadataTurns = 90_000, 30_000

	clients       = 4
	setupLimit    = 3 * time.Minute
	lastCallLimit = 2 * time.Minute // for calls that have waited for the cluster's return
	finalLimit    = 6 * time.Minute // to list the directories of the metadata workloads
	progressEvery = 10 * time.Second
)

// shares are the workloads, and their parts of the space. The files of those without one have at most a byte.
var shares = map[string]float64{"large": 0.5, "blocks": 0.33, "files": 0.17, "names": 0, "tree": 0, "bank": 0}

// Run is one run against an existing cluster.
type Run struct {
	session
	parent client.Attr
	nodes  []node
	before baseline

	recorder *history.Recorder
	clients  []*client.Client
	mounts   []*mount
	loads    []load
	workers  sync.WaitGroup
}

// load is a workload that is set up.
type load struct {
	workload.Workload
	env     *workload.Env
	account *account // nil: it has no share
}

// Out returns the directory of the ledger and the report.
func (r *Run) Out() string { return r.o.Out }

// Do does the run, and writes its report. The end of ctx aborts it. The first interrupt ends the workloads early, and
// the second aborts the run too. An error means that the run could not be done; what it found is in the report.
func (r *Run) Do(ctx context.Context, interrupts <-chan os.Signal) (*report.Report, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	working, endWork := context.WithCancel(ctx)
	defer endWork()
	go r.handle(ctx, interrupts, endWork, abort)
	h, err := r.begin()
	if err != nil {
		return nil, err
	}
	defer r.recorder.Close()
	defer r.closeClients()
	if err := r.setup(ctx); err != nil {
		return nil, err
	}
	if working.Err() != nil {
		return nil, errors.Join(errors.New("interrupted during the set-up"), r.discard(ctx))
	}
	defer r.watch(newWatcher(r.client, r.ledger, h, r.say))()
	r.work(working, endWork)
	waiting, cancel := context.WithTimeout(ctx, r.o.Wait)
	defer cancel()
	r.awaitWorkers(ctx, r.awaitReturn(waiting))
	files, err := r.verifyFiles(ctx, waiting)
	if err == nil {
		r.judge(ctx, files)
		err = r.addOutages(r.recorder.Events())
	}
	if err = errors.Join(context.Cause(ctx), err); err != nil {
		return nil, fmt.Errorf("%s is kept, and 'eggsjepsen verify %s' checks and removes it: %w", r.dir,
			display.ShellWord(r.o.Out), err)
	}
	r.closeClients()
	if err := r.conclude(ctx); err != nil {
		return nil, err
	}
	return r.report, errors.Join(r.recorder.Flush(), r.report.Write(r.o.Out, r.recorder.Events()))
}

func (r *Run) handle(ctx context.Context, interrupts <-chan os.Signal, endWork func(), abort func(error)) {
	for isFirst := true; ; isFirst = false {
		select {
		case <-ctx.Done():
			return
		case <-interrupts:
		}
		if !isFirst {
			r.say("exiting, once any node that this run has stopped is started")
			abort(errors.New("interrupted"))
			return
		}
		r.say("ending the workloads, and verifying; Ctrl-C again exits")
		endWork()
	}
}

// begin creates the output directory with the ledger and the history.
func (r *Run) begin() (h header, err error) {
	if err := os.MkdirAll(r.o.Out, 0o755); err != nil {
		return h, err
	}
	if r.ledger, err = openLedger(r.o.Out, os.O_CREATE|os.O_EXCL); err != nil {
		return h, err
	}
	if r.recorder, err = history.NewRecorder(filepath.Join(r.o.Out, "history.jsonl")); err != nil {
		return h, err
	}
	h = header{
		Version: ledgerVersion, Started: time.Now(), Cluster: r.client.Routes().GetCluster(), Addresses: r.o.Addresses,
		KeyFile: r.o.KeyFile, Dir: r.dir, Before: r.before,
	}
	r.ledger.add(record{Run: &h})
	r.report = newReport(h, r.o.Command)
	r.report.Time, r.report.Seed, r.report.Existing.Space = r.o.Time, r.o.Seed, r.o.Space
	return h, r.ledger.failure()
}

// setup makes the run's directory and what is in it. After a failure it removes them.
func (r *Run) setup(ctx context.Context) error {
	defer r.phase("set-up", r.report.Started)
	limited, cancel := context.WithTimeout(ctx, setupLimit)
	defer cancel()
	dir, err := r.client.Mkdir(limited, r.parent.ID, path.Base(r.dir), workload.OwnedByCaller(0o700))
	if err != nil {
		return fmt.Errorf("create %s: %w", r.dir, err)
	}
	if err = r.setupIn(limited, dir.ID); err != nil {
		return errors.Join(fmt.Errorf("set up %s: %w", r.dir, err), r.discard(ctx))
	}
	return nil
}

// discard removes the directory of a run whose workloads have not begun.
func (r *Run) discard(ctx context.Context) error {
	r.closeClients()
	r.ledger.add(record{Removed: true})
	_, err := r.remove(context.WithoutCancel(ctx))
	return err
}

func (r *Run) setupIn(ctx context.Context, dir eggs.InodeID) error {
	// The checker expects that a file appears at its close, which a changeable one need not.
	if err := r.eggs(ctx, "policy", "set", r.dir, "files=write-once"); err != nil {
		return err
	}
	for i := range clients {
		c, err := r.newClient(ctx, i%2 == 1)
		if err != nil {
			return err
		}
		r.clients = append(r.clients, c)
	}
	var mounts []string
	for len(r.mounts) < r.o.Mounts {
		m, err := r.startMount(ctx, len(r.mounts)+1)
		if err != nil {
			r.say("continuing with %s: %v", display.Count(len(r.mounts), "mount"), err)
			break
		}
		r.mounts, mounts = append(r.mounts, m), append(mounts, m.dir)
	}
	r.report.Existing.Mounts = len(r.mounts)
	for i, w := range append(workload.All(), workload.Large()) {
		share, takesPart := shares[w.Name()]
		if !takesPart {
			continue
		}
		base, err := r.client.Mkdir(ctx, dir, w.Name(), workload.OwnedByCaller(0o755))
		if err != nil {
			return err
		}
		l := load{Workload: w, env: &workload.Env{
			Clients: r.clients, Mounts: mounts, MountIO: r.o.MountIO, Recorder: r.recorder,
			Seed: r.o.Seed + uint64(i)<<32, Base: base.ID, Path: w.Name(), Out: r.o.Out,
			Pace: r.o.Pace, Spacing: r.o.Time / metadataTurns,
		}}
		if share > 0 {
			l.account = &account{
				ledger: r.ledger, space: int64(share * float64(r.o.Space)), time: r.o.Time, locate: r.locate,
			}
			l.env.Ledger, l.env.Spacing = l.account, r.o.Time/fileTurns
		}
		if err := w.Setup(ctx, l.env); err != nil {
			return fmt.Errorf("%s: %w", w.Name(), err)
		}
		r.loads = append(r.loads, l)
	}
	return nil
}

// work runs the workloads and the operator's program until ctx ends, or the time is over. Calls may still be waiting
// when it returns.
func (r *Run) work(ctx context.Context, end func()) {
	began := time.Now()
	defer r.phase("workloads", began)
	defer time.AfterFunc(r.o.Time, end).Stop()
	r.say("the workloads are running: cause the faults now; Ctrl-C ends them early")
	for _, l := range r.loads {
		r.workers.Go(func() { l.Run(ctx, l.env) })
	}
	var program sync.WaitGroup
	if r.o.FaultCommand != "" {
		program.Go(func() {
			stops, err := r.stopInTurn(ctx)
			r.expect("fault command", "it has stopped and started a node "+display.Count(stops, "time"), err)
			end()
		})
	}
	for backoff.Sleep(ctx, progressEvery) && r.ledger.failure() == nil {
		var files, bytes int64
		for _, l := range r.loads {
			if l.account != nil {
				f, b := l.account.acknowledged()
				files, bytes = files+f, bytes+b
			}
		}
		r.say("%s of %s: %s (%s) acknowledged, %s at present", time.Since(began).Round(time.Second), r.o.Time,
			display.Count(files, "file"), size(bytes), display.Count(len(r.watcher.down()), "outage"))
	}
	end()
	program.Wait()
}

// awaitWorkers waits for the last calls of the workloads, and unmounts. Calls to a hard mount end only with the mount,
// unless the cluster is back.
func (r *Run) awaitWorkers(ctx context.Context, isBack bool) {
	ended := make(chan struct{})
	go func() { r.workers.Wait(); close(ended) }()
	if isBack {
		select {
		case <-ended:
		case <-ctx.Done():
		case <-time.After(lastCallLimit):
			r.expect("workloads", "", fmt.Errorf("calls still wait %s after the last outage", lastCallLimit))
		}
	}
	for _, m := range r.mounts {
		if !m.process.Running() {
			r.expect("mounts", "", fmt.Errorf("the mount at %s has ended during the run; see %[1]s.log", m.dir))
		}
	}
	r.unmount()
	<-ended
}

func (r *Run) unmount() {
	for _, m := range r.mounts {
		m.close()
	}
	r.mounts = nil
}

func (r *Run) closeClients() {
	r.unmount()
	for _, c := range r.clients {
		_ = c.Close()
	}
	r.clients = nil
}

// judge runs the workloads' checkers. They need a final state, and so a cluster that answers.
func (r *Run) judge(ctx context.Context, files []result) {
	defer r.phase("check", time.Now())
	answers := !slices.ContainsFunc(files, func(f result) bool { return f.state == report.Unverified })
	for _, f := range files {
		if ev, ok := f.finalEvent(); ok {
			ev.Workload, _, _ = strings.Cut(f.Path, "/")
			r.recorder.Add(ev)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, finalLimit)
	defer cancel()
	for _, l := range r.loads {
		if answers && l.account == nil {
			if err := l.Final(ctx, l.env); err != nil {
				r.expect(l.Name()+": final state", "", err)
			}
		}
		events := history.Of(r.recorder.Events(), l.Name())
		if answers {
			for _, v := range l.Check(events, r.o.Out) {
				if r.report.Verdicts = append(r.report.Verdicts, v); !v.OK && ctx.Err() == nil {
					r.ledger.add(record{Failed: &check.Verdict{Check: v.Check, Text: v.Text}})
				}
			}
		}
		r.report.Loads = append(r.report.Loads, report.Count(l.Name(), events))
	}
}
