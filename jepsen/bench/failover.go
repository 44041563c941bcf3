package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/workload"
)

const (
	rest       = 5 * time.Second  // after a node returned: leaders move back
	writeLimit = 60 * time.Second // of one write
)

// writer writes to every shard.
type writer struct {
	c     *client.Client
	dirs  map[eggs.ShardID]eggs.InodeID
	round int
}

// writer makes a directory in every shard.
func (c *rig) writer(ctx context.Context) (*writer, error) {
	l, err := client.Open(ctx, client.Config{Addrs: c.Addrs(), KeyFile: c.Key(), Timeout: writeLimit})
	if err != nil {
		return nil, err
	}
	dirs, err := workload.DirPerShard(ctx, l)
	if err != nil {
		l.Close()
		return nil, err
	}
	return &writer{c: l, dirs: dirs}, nil
}

// everywhere makes a file in every shard, all at the same time, and returns when the last is made.
func (w *writer) everywhere(ctx context.Context) error {
	w.round++
	return workload.TouchAll(ctx, w.c, w.dirs, fmt.Sprintf("f%d", w.round))
}

// fault is one way to break a node; undo heals it.
type fault struct {
	name, label string
	do, undo    func(i int) error
}

// everyShard returns how long it takes from a fault until every shard has taken a write.
func (w *writer) everyShard(ctx context.Context, fault func() error) (time.Duration, error) {
	begin := time.Now()
	if err := fault(); err != nil {
		return 0, err
	}
	err := w.everywhere(ctx)
	return time.Since(begin), err
}

// failover breaks one node after the other, in several ways.
func (e *env) failover(ctx context.Context, part string) error {
	c, err := e.cluster(ctx, 3)
	if err != nil {
		return err
	}
	defer c.close()
	w, err := c.writer(ctx)
	if err != nil {
		return err
	}
	kill := fault{
		"SIGKILL", "a node killed (SIGKILL)",
		func(i int) error { c.Node(i).Kill(); return nil },
		func(i int) error {
			if err := c.Node(i).Start(); err != nil {
				return err
			}
			return c.Node(i).WaitReady(ctx)
		},
	}
	hang := fault{
		"SIGSTOP", "a node hangs (SIGSTOP)",
		func(i int) error { c.Node(i).Pause(); return nil },
		func(i int) error { c.Node(i).Resume(); return nil },
	}
	e.trial(ctx, part, kill, pick(e, 6, 3), w.everyShard)
	e.trial(ctx, part, hang, pick(e, 6, 3), w.everyShard)
	w.c.Close()
	if err := e.stalls(ctx, part, c, kill); err != nil {
		return err
	}
	c.close()
	return e.cutOff(ctx, part)
}

// cutOff measures what a node costs that still runs, and that nobody can reach.
func (e *env) cutOff(ctx context.Context, part string) error {
	const label, key = "a node cut off (its network is down)", "failover.cut"
	c, err := e.prepare(cluster.Config{Nodes: 3, Network: true})
	if err == nil {
		e.undo = append(e.undo, c.close) // an interrupted run must not leave its network behind
		err = c.Start(ctx)
	}
	if err != nil {
		e.rep.fail(part, label, key, err)
		return nil
	}
	defer c.close()
	w, err := c.writer(ctx)
	if err != nil {
		e.rep.fail(part, label, key, err)
		return nil
	}
	defer w.c.Close()
	e.trial(ctx, part, fault{
		"cut", label,
		func(i int) error { return c.Network().Unplug(i) },
		func(i int) error { return c.Network().Plug(i) },
	}, pick(e, 6, 3), w.everyShard)
	return nil
}

// trial breaks the nodes in turn, n times in all. took calls its argument, which breaks one, and returns how long
// clients felt it. The median and the worst time become rows.
func (e *env) trial(
	ctx context.Context, part string, f fault, n int, took func(context.Context, func() error) (time.Duration, error),
) {
	e.progressf("failover: %s, %d times", f.label, n)
	var times []float64
	one := func(i int) error {
		if !backoff.Sleep(ctx, rest) {
			return ctx.Err()
		}
		t, err := took(ctx, func() error { return f.do(i) })
		times = append(times, t.Seconds())
		return errors.Join(err, f.undo(i))
	}
	for i := range n {
		if err := one(i % 3); err != nil {
			e.rep.fail(part, f.label, "failover."+f.name, fmt.Errorf("after %d good trials: %w", i, err))
			return
		}
	}
	e.rep.add(Row{
		Key: "failover." + f.name + ":median", Part: part, What: f.label + ", median of " + strconv.Itoa(n), Unit: "s",
		Values: times,
	})
	e.rep.add(Row{
		Key: "failover." + f.name, Part: part, What: f.label + ", the worst of " + strconv.Itoa(n), Unit: "s",
		Values: times, Worst: true,
	})
}
