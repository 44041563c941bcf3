package harness

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/internal/backoff"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/report"
	"eggsfs/jepsen/workload"
)

// mirrorRun is the state of a run with two sites.
type mirrorRun struct {
	run
	rng             *rand.Rand
	sites           []*site
	source, replica *site
	term            uint64 // see check.Mirror
	commands        []*command
	mirror          *command // the `eggs mirror run` that has the token
	rounds          atomic.Int64

	stopWriters, stopWatching func() error
}

// RunMirror is Run for two sites with a mirror between them. It uses Bin, Out, Nodes, Seed, Pace, Keep, Command and Log
// of the options. The seed also chooses the circumstances of the promotion, and whether a failback follows.
func RunMirror(ctx context.Context, o Options) (_ *report.Report, err error) {
	nothing := func() error { return nil }
	m := &mirrorRun{o: o, rng: rand.New(rand.NewPCG(o.Seed, 0)), stopWriters: nothing, stopWatching: nothing}
	m.o.Nemeses = slices.Sorted(maps.Keys(mirrorFaults))
	if err := m.check(); err != nil {
		return nil, err
	}
	if err := m.startReport(nil); err != nil {
		return nil, err
	}
	defer m.closeSites(m.data)
	if err := m.startSites(ctx, m.data); err != nil {
		return nil, fmt.Errorf("set-up: %w", err)
	}
	m.phase("set-up", 0)
	begin := m.rec.Now()
	working, abort := context.WithCancel(ctx)
	defer abort()
	if err = m.procedures(working); err != nil {
		abort()
	}
	if err = errors.Join(err, ignoreCanceled(m.stopWriters()), ignoreCanceled(m.stopWatching())); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	m.phase("faults", begin)
	m.rep.Time = time.Duration(m.rec.Now() - begin).Round(time.Second)
	if err != nil {
		m.verdict(check.Verdict{Check: "mirror: procedures", Text: err.Error()})
	}
	events := m.rec.Events()
	m.rep.Verdicts = append(m.rep.Verdicts, check.Mirror(events)...)
	steps := slices.DeleteFunc(events, func(e history.Event) bool { return e.Op != check.MirrorStep })
	m.rep.Loads = []report.Load{report.Count(workload.MirrorWorkload, steps)}
	m.rep.Passed = check.Passed(m.rep.Verdicts)
	return m.writeReport()
}

func ignoreCanceled(err error) error {
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// inTurn calls the functions until one fails.
func inTurn(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *mirrorRun) procedures(ctx context.Context) error {
	steps := []func(context.Context) error{m.startTerm, m.replicate, m.injectFaults, m.failOver}
	if m.o.Seed%3 == 0 {
		steps = append(steps, m.failBack, m.switchOver)
	}
	return inTurn(ctx, steps...)
}

// startTerm starts the writers at the source, after a promotion at the former replica, and lets them take some steps.
func (m *mirrorRun) startTerm(ctx context.Context) error {
	const steps = 10
	if m.term++; m.term > 1 {
		m.source, m.replica = m.replica, m.source
	}
	enough := m.rec.Acked(workload.MirrorWorkload) + steps
	stop, err := m.source.StartWriters(ctx, m.term)
	if err != nil {
		return err
	}
	m.stopWriters, m.mirror = stop, nil
	return m.await(ctx, "the writers make no progress", func() bool {
		return m.rec.Acked(workload.MirrorWorkload) >= enough
	})
}

// replicate makes the replica follow the source, and waits for the first round. The former source needs a rollback.
func (m *mirrorRun) replicate(ctx context.Context) error {
	var flags []string
	if m.term > 1 {
		flags = []string{"--rollback"}
	}
	if err := errors.Join(m.replica.SkipRounds(ctx), m.follow(ctx, m.replica, m.source)); err != nil {
		return err
	}
	m.watch(ctx)
	if err := m.startMirror(flags...); err != nil {
		return err
	}
	return m.awaitRounds(ctx, 1)
}

// watch reads each round at the replica, and tries to write there, until stopWatching.
func (m *mirrorRun) watch(ctx context.Context) {
	replica, term := m.replica, m.term
	watching, cancel := context.WithCancel(ctx)
	var group errgroup.Group
	group.Go(func() error {
		for ; watching.Err() == nil; time.Sleep(30 * time.Millisecond) {
			read, _, err := replica.ReadRounds(ctx, term)
			if m.rounds.Add(int64(read)); err != nil {
				return err
			}
		}
		return nil
	})
	group.Go(func() error {
		for n := 0; watching.Err() == nil; n++ {
			replica.Probe(ctx, term, n)
			backoff.Sleep(watching, 200*time.Millisecond)
		}
		return nil
	})
	m.stopWatching = func() error { cancel(); return group.Wait() }
}

// await waits for a condition, during which the present mirror must keep running.
func (m *mirrorRun) await(ctx context.Context, problem string, done func() bool) error {
	for limit := time.Now().Add(mirrorLimit); !done(); time.Sleep(10 * time.Millisecond) {
		switch late := time.Now().After(limit); {
		case ctx.Err() != nil:
			return ctx.Err()
		case m.mirror != nil && !m.mirror.Running():
			return m.mirror.failure("has ended")
		case m.mirror != nil && late:
			return m.mirror.failure(problem)
		case late:
			return errors.New(problem)
		}
	}
	return nil
}

func (m *mirrorRun) awaitRounds(ctx context.Context, more int64) error {
	want := m.rounds.Load() + more
	return m.await(ctx, "finishes no round", func() bool { return m.rounds.Load() >= want })
}

func (m *mirrorRun) promote(ctx context.Context) error {
	m.say("promote")
	if err := m.runCommand(ctx, m.replica, "promote"); err != nil {
		return err
	}
	return m.replica.ReadPromoted(ctx, m.term)
}

// failOver promotes the replica under load, and reads it again after the fenced mirror has ended.
func (m *mirrorRun) failOver(ctx context.Context) error {
	promote := func() error { return m.promote(ctx) }
	for bit, kind := range []string{"partition-sites", "pause-mirror"} {
		if inner := promote; m.o.Seed>>bit&1 == 1 {
			promote = func() error { return m.during(ctx, kind, inner) }
		}
	}
	// A resumed round may have no changes, so there are some to spare.
	if err := m.awaitRounds(ctx, max(1, check.LeastRounds+2-m.rounds.Load())); err != nil {
		return err
	}
	if err := errors.Join(m.stopWatching(), m.awaitOpenRound(ctx)); err != nil {
		return err
	}
	if err := promote(); err != nil {
		return err
	}
	if err := errors.Join(m.mirror.wait(ctx, true), m.replica.ReadPromoted(ctx, m.term), m.stopWriters()); err != nil {
		return err
	}
	return m.startTerm(ctx)
}

// failBack makes the former source a replica. A snapshot must keep the changes that its rollback discards.
func (m *mirrorRun) failBack(ctx context.Context) error {
	m.say("failback")
	if err := m.replicate(ctx); err != nil {
		return err
	}
	return m.replica.ReadComplete(ctx, m.term-1, "before-follow-")
}

// switchOver exchanges the roles of the sites under load, and ends with a round in the new direction. It kills the
// mirror within a round, so the last `run --once` finds an unfinished one that lacks the latest changes.
func (m *mirrorRun) switchOver(ctx context.Context) error {
	m.say("switchover")
	return inTurn(ctx,
		m.awaitOpenRound,
		func(ctx context.Context) error { m.mirror.kill(); return m.follow(ctx, m.source, m.replica) },
		m.runOnce,
		func(context.Context) error { return m.stopWatching() },
		m.promote,
		func(ctx context.Context) error {
			return errors.Join(m.stopWriters(), m.replica.ReadComplete(ctx, m.term, ""))
		},
		m.startTerm,
		func(context.Context) error { return m.stopWriters() },
		m.runOnce,
		func(ctx context.Context) error { return m.replica.ReadComplete(ctx, m.term, "mirror-") },
	)
}
