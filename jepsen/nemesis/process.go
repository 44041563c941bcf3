package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
)

// processKinds kill, pause and restart nodes.
var processKinds = []Kind{
	{
		"kill-one", "SIGKILL of one node, started again after the fault's time", 0, "process",
		killSome(func(int) int { return 1 }),
	},
	{
		"kill-minority", "SIGKILL of as many as the others can do without", Many, "process",
		killSome(func(n int) int { return (n - 1) / 2 }),
	},
	{
		"kill-majority", "SIGKILL of one more than that", Many, "process",
		killSome(func(n int) int { return n/2 + 1 }),
	},
	{"kill-all", "SIGKILL of every node at once", 0, "process", killSome(func(n int) int { return n })},
	{"kill-leader", "SIGKILL of the node that leads the coordinator", Many, "process", killLeader},
	{"pause-one", "SIGSTOP of one node, then SIGCONT", 0, "process", pauseSome(func(int) int { return 1 })},
	{
		"pause-minority", "SIGSTOP of as many as the others can do without", Many, "process",
		pauseSome(func(n int) int { return (n - 1) / 2 }),
	},
	{"freeze", "SIGSTOP of every node for 45 s", 0, "process", pauseSome(func(n int) int { return n })},
	{
		"leaders", "storm: whoever leads the coordinator or a shard is stopped for a moment, again and again", Many,
		"process", leaderStorm,
	},
	{"rolling", "every node in turn is stopped by SIGTERM and started again", Many, "process", rolling},
}

func killSome(count func(n int) int) injector {
	return func(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
		nodes := t.alive(rng)
		return t.kill(ctx, nodes[:count(len(nodes))])
	}
}

func killLeader(ctx context.Context, t *Target, _ *rand.Rand) (*activeFault, error) {
	n, err := t.leader(eggs.CDCGroup)
	if err != nil {
		return nil, err
	}
	return t.kill(ctx, []*cluster.Node{n})
}

// kill kills nodes at the same time.
func (t *Target) kill(ctx context.Context, nodes []*cluster.Node) (*activeFault, error) {
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(n.Kill)
	}
	wg.Wait()
	return &activeFault{what: names(nodes), heal: func() error { return t.Start(ctx, nodes) }}, nil
}

func pauseSome(count func(n int) int) injector {
	return func(_ context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
		nodes := t.alive(rng)
		nodes = nodes[:count(len(nodes))]
		for _, n := range nodes {
			n.Pause()
		}
		return &activeFault{what: names(nodes), heal: func() error {
			for _, n := range nodes {
				n.Resume()
			}
			return nil
		}}, nil
	}
}

// leaderStorm pauses one leader after the other, each for long enough that it is replaced.
func leaderStorm(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			g := eggs.CDCGroup
			if rng.IntN(2) == 0 {
				g = eggs.GroupID(rng.IntN(eggs.Shards))
			}
			if n, err := t.leader(g); err == nil {
				n.Pause()
				backoff.Sleep(ctx, time.Second+time.Duration(rng.Int64N(int64(2*time.Second))))
				n.Resume()
			}
			backoff.Sleep(ctx, time.Duration(rng.Int64N(int64(500*time.Millisecond))))
		}
	})
	return &activeFault{what: "leaders, one after the other", heal: func() error {
		cancel()
		wg.Wait()
		return nil
	}}, nil
}

// rolling restarts every node in turn, also if that takes longer than the fault should.
func rolling(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	nodes := t.alive(rng)
	done := make(chan error, 1)
	go func() {
		var all error
		for _, n := range nodes {
			err := n.Stop()
			if err == nil || causedByOther(err) {
				err = t.Start(ctx, []*cluster.Node{n})
			}
			if err != nil {
				all = errors.Join(all, fmt.Errorf("%s: %w", n.Name(), err), n.Start())
			}
			if ctx.Err() != nil {
				break
			}
		}
		done <- all
	}()
	return &activeFault{what: names(nodes), heal: func() error { return <-done }}, nil
}
