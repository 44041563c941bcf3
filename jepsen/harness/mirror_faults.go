package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"eggsfs/jepsen/history"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/netns"
	"eggsfs/jepsen/workload"
)

// mirrorFault begins a fault, and returns the function that ends it.
type mirrorFault func(m *mirrorRun, ctx context.Context) (end func() error, err error)

var mirrorFaults = map[string]mirrorFault{
	"partition-sites": (*mirrorRun).partition,
	"kill-mirror":     (*mirrorRun).killMirror,
	"pause-mirror":    (*mirrorRun).pauseMirror,
	"take-over":       (*mirrorRun).takeOver,
	"kill-node":       (*mirrorRun).killNode,
	"pause-node":      (*mirrorRun).pauseNode,
}

// injectFaults injects each fault once, in a seeded order. After every other one it waits for a finished round.
func (m *mirrorRun) injectFaults(ctx context.Context) error {
	kinds := slices.Clone(m.o.Nemeses)
	m.rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	for i, kind := range kinds {
		length := time.Duration(100+m.rng.IntN(700)) * time.Millisecond
		err := m.awaitOpenRound(ctx)
		if err == nil {
			err = m.during(ctx, kind, func() error { time.Sleep(length); return nil })
		}
		if err == nil && i%2 == 1 {
			err = m.awaitRounds(ctx, 1)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", kind, err)
		}
	}
	return nil
}

// awaitOpenRound returns shortly after it has seen an unfinished round.
func (m *mirrorRun) awaitOpenRound(ctx context.Context) error {
	delay := time.Duration(m.rng.IntN(40)) * time.Millisecond
	defer time.Sleep(delay)
	return m.await(ctx, "begins no round", func() bool { return m.inRound(ctx) })
}

func (m *mirrorRun) inRound(ctx context.Context) bool {
	record, err := m.replica.Client.Mirror(ctx, m.replica.Volume)
	return err == nil && record.Round != ""
}

// during calls f under a fault, and records what the fault has met: dropped packets, or else an unfinished round.
func (m *mirrorRun) during(ctx context.Context, kind string, f func() error) error {
	fault := nemesis.Injected{Kind: kind, Begin: m.rec.Now()}
	network, dropped := m.source.cluster.Network(), uint64(0)
	if kind == "partition-sites" {
		dropped = network.Dropped()
	} else if m.inRound(ctx) {
		fault.Met = 1
	}
	end, err := mirrorFaults[kind](m, ctx)
	if err != nil {
		return err
	}
	m.say("%s", kind)
	err = errors.Join(f(), end())
	if fault.End = m.rec.Now(); kind == "partition-sites" {
		fault.Met = network.Dropped() - dropped
	}
	m.rep.Faults = append(m.rep.Faults, fault)
	m.rec.Add(history.Event{
		Workload: workload.MirrorWorkload, Op: "fault", Name: kind, Value: fault.Met,
		Begin: fault.Begin, End: fault.End,
	})
	return err
}

func (m *mirrorRun) partition(context.Context) (func() error, error) {
	network := m.source.cluster.Network()
	return network.HealAll, network.Cut(netns.Between(m.source.endpoints(), m.replica.endpoints()))
}

// killMirror waits until the next process has taken over. Otherwise that could fence one that takeOver starts later.
func (m *mirrorRun) killMirror(ctx context.Context) (func() error, error) {
	m.mirror.kill()
	killed, err := m.replica.Client.Mirror(ctx, m.replica.Volume)
	return func() error {
		if err := m.startMirror(); err != nil {
			return err
		}
		return m.await(ctx, "does not take over", func() bool {
			record, err := m.replica.Client.Mirror(ctx, m.replica.Volume)
			return err == nil && record.Token != killed.Token
		})
	}, err
}

func (m *mirrorRun) pauseMirror(context.Context) (func() error, error) {
	paused := m.mirror
	paused.Signal(syscall.SIGSTOP)
	return func() error { paused.Signal(syscall.SIGCONT); return nil }, nil
}

// takeOver starts a second mirror. The first one is either working, or paused until the second has finished a round.
func (m *mirrorRun) takeOver(ctx context.Context) (func() error, error) {
	first, paused := m.mirror, m.rng.IntN(2) == 0
	if paused {
		first.Signal(syscall.SIGSTOP)
	}
	return func() (err error) {
		if paused {
			err = m.awaitRounds(ctx, 1)
			first.Signal(syscall.SIGCONT)
		}
		return errors.Join(err, first.wait(ctx, true))
	}, m.startMirror()
}

func (m *mirrorRun) killNode(ctx context.Context) (func() error, error) {
	c := m.sites[m.rng.IntN(len(m.sites))].cluster
	c.Node(m.rng.IntN(m.o.Nodes)).Kill()
	return func() error { return c.Start(ctx) }, nil
}

func (m *mirrorRun) pauseNode(context.Context) (func() error, error) {
	n := m.sites[m.rng.IntN(len(m.sites))].cluster.Node(m.rng.IntN(m.o.Nodes))
	n.Pause()
	return func() error { n.Resume(); return nil }, nil
}
