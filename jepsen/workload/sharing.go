package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

// Sharing are the workloads in which programs on several mounts use the same files. They need two mounts or more,
// Python with the package filelock, git, tail and eggss3.
func Sharing() []Workload {
	return []Workload{
		&updates{name: "sqlite", file: "db", changeable: true, readers: true, evicted: "EIO"},
		&updates{name: "wal", file: "db", changeable: true, readers: true, evicted: "EIO SIGBUS"},
		&updates{name: "filelock", file: "counter", evicted: "EIO"},
		&updates{name: "flock", file: "counter", changeable: true, evicted: "EIO"},
		&updates{name: "excl", file: "counter", lockFiles: true, evicted: "EEXIST"},
		&updates{name: "git", file: "repo.git", optimistic: true, lockFiles: true, evicted: "EIO"},
		&ranks{shared{name: "ranks"}},
		&slots{name: "slots"},
		&overwrite{shared{name: "overwrite"}},
		&tail{name: "tail"},
		&quota{name: "quota"},
		&rmdir{name: "rmdir"},
		&prune{name: "prune"},
	}
}

// ranks is the workload in which each mount writes its part of one file, all at the same time.
type ranks struct{ shared }

const rankPauses = 6 // between rounds, in units of Env.Pace

func (*ranks) Setup(ctx context.Context, e *Env) error { return e.Set(ctx, e.Path, "files=changeable") }

func (w *ranks) Run(ctx context.Context, e *Env) {
	w.repeat(ctx, e, 0, func(p *program) {
		if round := p.nextRound(ctx, rankPauses); ctx.Err() == nil {
			w.write(ctx, p, fmt.Sprint(round))
		}
	})
}

func (w *ranks) write(ctx context.Context, p *program, key string) bool {
	outcome := p.record(p.add(key), func(ev *history.Event) error {
		q := p.begin("open", key)
		q.Lines, q.Size = ev.Lines, p.mount
		if _, err := p.ask(q); err != nil {
			return err
		}
		p.hold(ctx, 1)
		_, err := p.ask(request{Op: "close"})
		return err
	})
	p.read("read", key)
	return outcome == history.OK
}

func (w *ranks) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	return errors.Join(w.progress(ctx, e, func(p *program) bool { return w.write(ctx, p, "last") }), w.readFinal(e))
}

// Check allows an evicted rank EIO, since the others have written the file without its lease.
func (w *ranks) Check(events []history.Event, _ string) []check.Verdict {
	return []check.Verdict{check.Kept(w.name, events), check.Errors(w.name, events, "EIO")}
}

// tail is the workload in which a job on each mount writes its output to a file, and tail -f follows that on the next
// mount.
type tail struct {
	shared
	jobs atomic.Int64
}

const (
	jobTime     = 25 * time.Second // longer than check.VisibleWithin
	linePauses  = 2                // in units of Env.Pace
	followPause = 250 * time.Millisecond
)

func (*tail) Setup(ctx context.Context, e *Env) error { return e.Set(ctx, e.Path, "files=changeable") }

func (w *tail) Run(ctx context.Context, e *Env) {
	w.repeat(ctx, e, linePauses, func(p *program) {
		w.job(p, func(j *job) {
			for end := time.Now().Add(jobTime); time.Now().Before(end) && ctx.Err() == nil && j.print(); {
				p.pause(ctx, linePauses)
				j.follow("follow")
			}
		})
	})
}

// job is a program with an open output file, and the program that follows it.
type job struct {
	writer, follower *program
	key              string
	open             bool
	started          int64 // when tail was last started
	followed         int64 // when follow last returned
}

// job opens a new output file, calls run, and closes the file.
func (w *tail) job(p *program, run func(j *job)) {
	j := &job{
		writer: p, follower: w.program(p.e, (p.mount+1)%len(p.e.Mounts)), key: fmt.Sprint("out", w.jobs.Add(1)),
		followed: p.e.Recorder.Now(),
	}
	defer j.follower.exit()
	if j.open = p.do(p.event("open", j.key), p.begin("open", j.key)); j.open {
		run(j)
	}
	if j.open {
		p.do(p.event("close", j.key), request{Op: "close"})
	}
}

func (j *job) print() bool {
	ev := j.writer.add(j.key)
	j.open = j.open && j.writer.do(ev, request{Op: "append", Lines: ev.Lines})
	return j.open
}

// follow records what tail has printed, and returns the number of lines. Value is when this tail was started.
func (j *job) follow(op string) (lines int) {
	p := j.follower
	p.record(p.event(op, j.key), func(ev *history.Event) error {
		if p.process == nil {
			j.started = ev.Begin
		}
		a, err := p.ask(request{Op: "follow", To: filepath.Join(p.e.Mounts[p.mount], p.e.Path, j.key)})
		ev.Lines, ev.Damage, ev.Value, lines = a.Lines, a.Damage, uint64(j.started), len(a.Lines)
		if err != nil { // tail has failed at some time since the last call
			ev.Begin = j.followed
		}
		return err
	})
	j.followed = p.e.Recorder.Now()
	return lines
}

// Final runs one more job on each mount, and keeps its file open until tail has printed all lines.
func (w *tail) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	return w.onEachMount(e, func(p *program) error {
		w.job(p, func(j *job) {
			const lines = 3
			for range lines {
				j.print()
			}
			for end := time.Now().Add(check.VisibleWithin); j.follow("follow") < lines && time.Now().Before(end); {
				time.Sleep(followPause)
			}
			j.follow("final")
		})
		return ctx.Err()
	})
}

func (w *tail) Check(events []history.Event, _ string) []check.Verdict {
	return []check.Verdict{check.Followed(w.name, events), check.Errors(w.name, events)}
}

// quota is the workload in which each mount appends to its own log, in a directory whose quota they use up together.
// After some refusals they move on to the next directory.
type quota struct {
	shared
	dirs    []eggs.InodeID
	refused atomic.Int64
}

const (
	quotaDirs     = 5
	quotaPolicy   = "quota=1KiB" // ten lines
	quotaRefusals = 20           // in each directory but the last
	quotaPauses   = 2            // in units of Env.Pace
)

func (w *quota) Setup(ctx context.Context, e *Env) error {
	err := errors.Join(e.Set(ctx, e.Path, "files=changeable"), e.Keep(ctx, e.Path, time.Hour))
	if err == nil {
		w.dirs, err = e.folders(ctx, quotaDirs)
	}
	for i := range w.dirs {
		err = errors.Join(err, e.Set(ctx, e.join(i, ""), quotaPolicy))
	}
	return err
}

func (w *quota) Run(ctx context.Context, e *Env) {
	w.repeat(ctx, e, quotaPauses, func(p *program) {
		w.append(p, min(int(w.refused.Load())/quotaRefusals, quotaDirs-1))
	})
}

func quotaLog(mount int) string { return fmt.Sprint("log", mount+1) }

// append appends a line, and reports whether open(2) or write(2) refused it.
func (w *quota) append(p *program, dir int) (early bool) {
	key := fmt.Sprint(dir, "/", quotaLog(p.mount))
	if p.record(p.add(key), func(ev *history.Event) error {
		q := p.begin("append", key)
		q.Lines = ev.Lines
		a, err := p.ask(q)
		early, ev.Flag = a.Refused, a.Late
		if a.Late {
			return fmt.Errorf("%w by close(2): quota exceeded", errRefused)
		}
		return err
	}) == history.Fail {
		w.refused.Add(1)
	}
	return early
}

// Final appends through each mount until write(2) refuses it, and reads the logs and their unfinished versions.
func (w *quota) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	err := errors.Join(w.progress(ctx, e, func(p *program) bool { return w.append(p, 0) }), w.readFinal(e))
	for i, dir := range w.dirs {
		for mount := range e.Mounts {
			lines, readErr := unfinishedLines(ctx, e.Clients[0], dir, quotaLog(mount))
			err = errors.Join(err, readErr)
			e.Recorder.Add(history.Event{
				Workload: w.name, Op: "unfinished", Key: fmt.Sprint(i, "/", quotaLog(mount)), Lines: lines,
				Outcome: history.OK,
			})
		}
	}
	return err
}

// unfinishedLines returns the lines of all unfinished versions of a name.
func unfinishedLines(ctx context.Context, c *client.Client, dir eggs.InodeID, name string) ([]uint64, error) {
	versions, err := c.Versions(ctx, dir, name)
	if err != nil && !errors.Is(err, eggs.NotExist) {
		return nil, err
	}
	var lines []uint64
	for _, v := range versions {
		if !v.Unfinished() {
			continue
		}
		r, err := c.Open(ctx, v.Target)
		if err != nil {
			return nil, err
		}
		b, err := io.ReadAll(io.NewSectionReader(r, 0, 1<<40))
		r.Close()
		if err != nil {
			return nil, err
		}
		for text := range strings.FieldsSeq(string(b)) {
			if line, err := strconv.ParseUint(text, 10, 64); err == nil {
				lines = append(lines, line)
			}
		}
	}
	return lines, nil
}

func (w *quota) Check(events []history.Event, _ string) []check.Verdict {
	return []check.Verdict{check.Kept(w.name, events), check.Quota(w.name, events), check.Errors(w.name, events)}
}

// rmdir is the workload in which jobs write their results into new directories, while the other mounts try to remove
// those.
type rmdir struct {
	shared
	newest []atomic.Pointer[string] // by mount: the directory of its latest job
	jobs   atomic.Int64
}

const (
	jobPauses   = 4 // in units of Env.Pace
	rmdirPauses = 2
)

func (w *rmdir) Setup(_ context.Context, e *Env) error {
	w.newest = make([]atomic.Pointer[string], len(e.Mounts))
	return nil
}

func (w *rmdir) Run(ctx context.Context, e *Env) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { w.repeat(ctx, e, jobPauses, func(p *program) { w.job(ctx, p) }) })
	w.repeat(ctx, e, rmdirPauses, func(p *program) {
		other := (p.mount + 1 + p.rng().IntN(len(e.Mounts)-1)) % len(e.Mounts)
		if key := w.newest[other].Load(); key != nil {
			p.do(p.event("rmdir", *key), p.begin("rmdir", *key))
		}
	})
}

func (w *rmdir) job(ctx context.Context, p *program) bool {
	key := fmt.Sprint("job", w.jobs.Add(1))
	if !p.do(p.event("mkdir", key), p.begin("mkdir", key)) {
		return false
	}
	w.newest[p.mount].Store(&key)
	return p.record(p.add(key), func(ev *history.Event) error {
		if _, err := p.ask(request{Op: "open", Name: key, Lines: ev.Lines}); err != nil {
			return err
		}
		p.hold(ctx, 2)
		_, err := p.ask(request{Op: "close"})
		return err
	}) == history.OK
}

func (w *rmdir) Final(ctx context.Context, e *Env) error {
	w.recordFaults(e)
	return errors.Join(w.progress(ctx, e, func(p *program) bool { return w.job(ctx, p) }), w.readFinal(e))
}

// Check allows an evicted writer each error that says that its directory is gone.
func (w *rmdir) Check(events []history.Event, _ string) []check.Verdict {
	return []check.Verdict{
		check.Kept(w.name, events), check.Removed(w.name, events),
		check.Errors(w.name, events, "ENOENT", "ESTALE", "EIO"),
	}
}
