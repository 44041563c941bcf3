package workload

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

//go:embed sharing.py
var sharingScript string

const (
	python = "/usr/bin/python3" // Debian's, which finds python3-filelock

	// progressLimit is how long a mount may need for one successful operation after all faults are healed. It is
	// longer than the 30 s after which a dead client is evicted.
	progressLimit = 45 * time.Second

	linesPerMount = 1_000_000 // a line's number is its mount times this, plus a count
)

// shared is what the sharing workloads have in common. Each runs a class of sharing.py on every mount.
type shared struct {
	name  string
	lines atomic.Uint64
}

func (w *shared) Name() string { return w.name }

// program returns a process on a mount, from 0. It starts at its first request.
func (w *shared) program(e *Env, mount int) *program { return &program{w: w, e: e, mount: mount} }

// onEachMount calls f concurrently with a program on each mount.
func (w *shared) onEachMount(e *Env, f func(p *program) error) error {
	errs := make([]error, len(e.Mounts))
	var wg sync.WaitGroup
	for mount := range e.Mounts {
		wg.Go(func() {
			p := w.program(e, mount)
			defer p.exit()
			errs[mount] = f(p)
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// repeat calls step on each mount until ctx is done. The mean pause between calls is pauses times Env.Pace.
func (w *shared) repeat(ctx context.Context, e *Env, pauses int, step func(p *program)) {
	_ = w.onEachMount(e, func(p *program) error {
		for ctx.Err() == nil {
			step(p)
			p.pause(ctx, pauses)
		}
		return nil
	})
}

// progress fails unless step succeeds on each mount in turn, within progressLimit.
func (w *shared) progress(ctx context.Context, e *Env, step func(p *program) bool) error {
	for mount := range e.Mounts {
		p := w.program(e, mount)
		limited, cancel := context.WithTimeout(ctx, progressLimit)
		done := step(p)
		for ; !done && limited.Err() == nil; done = step(p) {
			backoff.Sleep(limited, 50*time.Millisecond)
		}
		cancel()
		p.exit()
		if !done {
			return fmt.Errorf("mount %d makes no progress for %s after the last fault", mount+1, progressLimit)
		}
	}
	return nil
}

// recordFaults adds the run's faults to the history, so that the checkers know which anomalies are allowed.
func (w *shared) recordFaults(e *Env) {
	for _, f := range e.Faults {
		f.Workload = w.name
		e.Recorder.Add(f)
	}
	for mount := range e.Mounts {
		if e.WritesBehind(mount) {
			e.Recorder.Add(history.Event{
				Workload: w.name, Op: "init", Name: check.WriteBehind, Other: uint64(mount) + 1, Outcome: history.OK,
			})
		}
	}
}

// readFinal reads the files that lines were added to, each through every mount.
func (w *shared) readFinal(e *Env) error {
	keys := map[string]bool{}
	for _, ev := range history.Of(e.Recorder.Events(), w.name) {
		if ev.Op == "add" {
			keys[ev.Key] = true
		}
	}
	return w.onEachMount(e, func(p *program) error {
		for key := range keys {
			p.read("final", key)
		}
		return nil
	})
}

// program is a process that runs sharing.py on one mount. After an unexpected error it exits, and the next request
// starts it again.
type program struct {
	w       *shared
	e       *Env
	mount   int
	class   string // of sharing.py; "": the workload's name
	noSync  bool   // it does not call fsync(2) where write-behind needs that
	process *mountProcess
	random  *rand.Rand
}

// begin returns the first request of an operation on a file of the workload.
func (p *program) begin(op, key string) request {
	return request{Op: op, Path: filepath.Join(p.e.Mounts[p.mount], p.e.Path), Name: key}
}

// event begins the record of an operation. Other is the number of the mount, from 1.
func (p *program) event(op, key string) history.Event {
	return history.Event{Workload: p.w.name, Process: p.mount, Op: op, Key: key, Other: uint64(p.mount) + 1}
}

// add begins the record of an operation that adds a new line to a file.
func (p *program) add(key string) history.Event {
	ev := p.event("add", key)
	ev.Lines = []uint64{ev.Other*linesPerMount + p.w.lines.Add(1)}
	return ev
}

// errRefused marks an error that the workload expects, and after which the operation has had no effect.
var errRefused = errors.New("refused")

// killedError is the signal that has ended a program during a request.
type killedError syscall.Signal

func (e killedError) Error() string { return unix.SignalName(syscall.Signal(e)) }

// ask sends one request. On a mount with write-behind it asks for fsync(2) where a careful program needs that.
func (p *program) ask(q request) (a answer, err error) {
	if p.process == nil {
		command := []string{python, "-I", "-c", sharingScript, cmp.Or(p.class, p.w.name)}
		if p.process, err = startMount(command); err != nil {
			return a, err
		}
	}
	q.Sync = p.e.WritesBehind(p.mount) && !p.noSync
	a, err = p.process.ask(q)
	switch {
	case a.Refused:
		err = fmt.Errorf("%w: %w", errRefused, err)
	case err != nil && !a.Absent:
		cmd := p.process.cmd
		p.exit()
		if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
			err = killedError(status.Signal())
		}
	}
	return a, err
}

// exit ends the process, and waits until it has closed its files.
func (p *program) exit() {
	if p.process != nil {
		_ = p.process.in.Close()
		_ = p.process.cmd.Wait()
		p.process = nil
	}
}

// record runs one operation, records it, and returns its outcome. Kind is the name of the errno or signal.
func (p *program) record(ev history.Event, f func(ev *history.Event) error) history.Outcome {
	ev.Begin, ev.Outcome = p.e.Recorder.Begin(ev.Workload), history.OK
	if err := f(&ev); err != nil {
		errno, _ := errors.AsType[syscall.Errno](err)
		ev.Outcome, ev.Err, ev.Kind = history.Unknown, err.Error(), unix.ErrnoName(errno)
		if signal, ok := errors.AsType[killedError](err); ok {
			ev.Kind = signal.Error()
		}
		if errors.Is(err, errRefused) {
			ev.Outcome = history.Fail
		}
	}
	p.e.Recorder.End(ev)
	return ev.Outcome
}

// do records an operation that consists of one request, and reports whether it succeeded.
func (p *program) do(ev history.Event, q request) bool {
	return p.record(ev, func(*history.Event) error {
		_, err := p.ask(q)
		return err
	}) == history.OK
}

// read records the lines of a file.
func (p *program) read(op, key string) {
	p.record(p.event(op, key), func(ev *history.Event) error {
		a, err := p.ask(p.begin("read", key))
		ev.Lines, ev.Damage = a.Lines, a.Damage
		return err
	})
}

func (p *program) rng() *rand.Rand {
	if p.random == nil {
		p.random = rand.New(rand.NewPCG(p.e.Seed, uint64(p.mount)))
	}
	return p.random
}

// pause sleeps for pauses times Env.Pace, on average.
func (p *program) pause(ctx context.Context, pauses int) {
	backoff.Sleep(ctx, time.Duration(p.rng().Float64()*2*float64(pauses)*float64(p.e.Pace)))
}

// hold is the pause of a program that has a lock or an open file. It lasts until a fault that is about to hit the mount
// has begun.
func (p *program) hold(ctx context.Context, pauses int) {
	gate := &p.e.Releasing[p.mount]
	p.pause(ctx, pauses)
	gate.RLock()
	defer gate.RUnlock()
}

// nextRound sleeps until the next multiple of pauses times Env.Pace on the run's clock, so that all mounts act at
// once. It returns the number of that round.
func (p *program) nextRound(ctx context.Context, pauses int) int64 {
	period, now := int64(pauses)*int64(max(p.e.Pace, time.Millisecond)), p.e.Recorder.Now()
	backoff.Sleep(ctx, time.Duration(period-now%period))
	return now/period + 1
}
