package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	// Mean pauses, in units of Env.Pace.
	databasePauses = 1
	gitPauses      = 3
	snapshotPauses = 6

	removeEvery   = 3                // one snapshot in so many is removed during the faults
	snapshotsWait = 30 * time.Second // after the faults, until there are enough snapshots
	finalTries    = 3

	relayKey   = "relay"
	relayDirs  = 4
	relaySteps = 100 // at most, during one make
)

// snapshots creates, copies and removes named snapshots of a tree that retains no old versions. In that tree each mount
// runs SQLite in both journal modes, and git. During each make the library's clients also run a relay: they create
// files in turn, in directories of different shards, and hand over outside the file system.
type snapshots struct {
	shared
	writers []*snapshotWriter
	relay   []eggs.InodeID

	made, kept int             // by the one goroutine that creates snapshots
	inspected  map[string]bool // by name; used by one goroutine at a time
	inspector  *program        // checks the local copies
}

// snapshotWriter is a program that adds lines to a database or a repository, in the directory key.
type snapshotWriter struct {
	*program
	key    string
	pauses int
}

func (w *snapshots) Setup(ctx context.Context, e *Env) error {
	if err := errors.Join(e.Set(ctx, e.Path, "files=changeable"), e.Keep(ctx, e.Path, 0)); err != nil {
		return err
	}
	w.inspected, w.inspector = map[string]bool{}, &program{w: &w.shared, e: e, class: "inspector"}
	for mount := range e.Mounts {
		w.addWriter(e, mount, "sqlite", databasePauses, false)
		w.addWriter(e, mount, "checkpoints", databasePauses, false)
		w.addWriter(e, mount, "worktree", gitPauses, false)
		if e.WritesBehind(mount) {
			w.addWriter(e, mount, "worktree", gitPauses, true)
		}
	}
	var group errgroup.Group
	for _, p := range w.writers {
		group.Go(func() error {
			defer p.exit()
			_, err := e.mkdir(ctx, e.Clients[0], e.Base, p.key)
			if err == nil {
				_, err = p.ask(p.request("init"))
			}
			return err
		})
	}
	group.Go(func() error { return w.makeRelay(ctx, e) })
	return group.Wait()
}

func (w *snapshots) addWriter(e *Env, mount int, class string, pauses int, noSync bool) {
	key := fmt.Sprint(class, mount+1)
	if noSync {
		key += "-nosync"
	}
	p := &program{w: &w.shared, e: e, mount: mount, class: class, noSync: noSync}
	p.random = rand.New(rand.NewPCG(e.Seed, uint64(len(w.writers))))
	w.writers = append(w.writers, &snapshotWriter{p, key, pauses})
}

func (w *snapshots) makeRelay(ctx context.Context, e *Env) error {
	top, err := e.mkdir(ctx, e.Clients[0], e.Base, relayKey)
	for i := 0; err == nil && len(w.relay) < relayDirs; i++ {
		var dir eggs.InodeID
		dir, err = e.mkdir(ctx, e.Clients[0], top, fmt.Sprint(i))
		if !slices.ContainsFunc(w.relay, func(other eggs.InodeID) bool { return other.Shard() == dir.Shard() }) {
			w.relay = append(w.relay, dir)
		}
	}
	return err
}

func (p *snapshotWriter) request(op string) request {
	q := p.begin(op, "data")
	q.Path = filepath.Join(q.Path, p.key)
	return q
}

func (p *snapshotWriter) run(ctx context.Context) {
	defer p.exit()
	for ctx.Err() == nil {
		ev, q := p.add(p.key), p.request("add")
		ev.Flag, q.Lines = p.noSync, ev.Lines
		p.do(ev, q)
		p.pause(ctx, p.pauses)
	}
}

// Run continues after ctx is done if the faults have left too few snapshots.
func (w *snapshots) Run(ctx context.Context, e *Env) {
	working, stop := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	context.AfterFunc(ctx, func() { time.AfterFunc(snapshotsWait, stop) })
	for _, p := range w.writers {
		wg.Go(func() { p.run(working) })
	}
	type job struct {
		client.NamedSnapshot
		remove bool
	}
	// Creation does not wait for the copies, which take long during a fault. Final makes those that are left.
	jobs := make(chan job, 2*check.LeastSnapshots)
	defer close(jobs)
	wg.Go(func() {
		defer w.inspector.exit()
		for j := range jobs {
			c := e.Clients[j.Epoch%uint64(len(e.Clients))]
			if working.Err() == nil && w.read(e, c, "read", j.NamedSnapshot) && j.remove {
				w.removeWhileReading(e, c, j.NamedSnapshot)
			}
		}
	})
	rng := rand.New(rand.NewPCG(e.Seed, uint64(len(w.writers))))
	for created := 0; working.Err() == nil && (ctx.Err() == nil || w.kept < check.LeastSnapshots); {
		if s, err := w.make(e, e.Clients[rng.IntN(len(e.Clients))]); err == nil {
			j := job{s, created%removeEvery == 0}
			if created++; !j.remove {
				w.kept++
			}
			jobs <- j
		}
		backoff.Sleep(working, time.Duration(rng.Float64()*2*snapshotPauses*float64(e.Pace)))
	}
}

// make creates a snapshot while the relay runs.
func (w *snapshots) make(e *Env, c *client.Client) (s client.NamedSnapshot, err error) {
	w.made++
	making, done := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done()
	wg.Go(func() {
		for step := 0; step < relaySteps && making.Err() == nil; step++ {
			line := w.lines.Add(1)
			ev := history.Event{Workload: w.name, Op: "add", Key: relayKey, Lines: []uint64{line}}
			_ = e.record(ev, func(ctx context.Context, _ *history.Event) error {
				return Touch(ctx, e.Clients[step%len(e.Clients)], w.relay[step%relayDirs], fmt.Sprint(line))
			})
		}
	})
	name := fmt.Sprintf("s%03d", w.made)
	err = e.record(w.event("make", name), func(ctx context.Context, _ *history.Event) (err error) {
		s, err = c.MakeSnapshot(ctx, e.Base, name, client.SnapshotOptions{})
		return err
	})
	return s, err
}

func (w *snapshots) event(op, name string) history.Event {
	return history.Event{Workload: w.name, Op: op, Name: name}
}

// removeWhileReading removes a snapshot beside a reader, which must get either all of it or an error.
func (w *snapshots) removeWhileReading(e *Env, c *client.Client, s client.NamedSnapshot) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		_ = e.record(w.event("remove", s.Name), func(ctx context.Context, _ *history.Event) error {
			return c.RemoveSnapshot(ctx, s)
		})
	})
	w.read(e, c, "read", s)
}

// Final purges the tree, and reads each snapshot before and after that. It reads the oldest and the newest through a
// mount, too. Then it removes them, so that the harness can check that nothing is left.
func (w *snapshots) Final(ctx context.Context, e *Env) error {
	defer w.inspector.exit()
	w.recordFaults(e)
	c := e.Clients[0]
	all, err := c.NamedSnapshots(ctx, e.Base)
	if err != nil || len(all) == 0 {
		return err
	}
	list := history.Event{Workload: w.name, Op: "list", List: map[string]uint64{}, Outcome: history.OK}
	for _, s := range all {
		list.List[s.Name] = s.Epoch
		for try := 0; try < finalTries && !w.inspected[s.Name]; try++ {
			w.read(e, c, "read", s)
		}
	}
	e.Recorder.Add(list)
	if err := e.Purge(ctx, e.Path); err != nil {
		return err
	}
	for _, s := range all {
		for try := 1; !w.read(e, c, "final", s) && try < finalTries; {
			try++
		}
	}
	err = errors.Join(w.readByMount(e, 0, all[0].Name), w.readByMount(e, len(e.Mounts)-1, all[len(all)-1].Name))
	for _, s := range all {
		err = errors.Join(err, c.RemoveSnapshot(ctx, s))
	}
	return err
}

func (w *snapshots) Check(events []history.Event, _ string) []check.Verdict {
	return check.Snapshots(w.name, events)
}
