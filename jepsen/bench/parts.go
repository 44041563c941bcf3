package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/cluster"
)

const (
	idleDelay = 15 * time.Second // before idle is measured
	idleFor   = 20 * time.Second
	perAction = 3 * time.Second // of one trial with small files
	many      = 10_000          // entries of a large directory
)

// start measures how long it takes from the start of the processes until they are ready, and until every shard has
// taken a write.
func (e *env) start(ctx context.Context, part string) error {
	times := map[string][]float64{}
	for _, nodes := range []int{1, 3} {
		if err := e.startOne(ctx, nodes, times); err != nil {
			return err
		}
	}
	for _, row := range []Row{
		{Key: "start.one.first", What: "one node, first start, ready", Note: "formats ten disks"},
		{Key: "start.one.again", What: "one node, again, ready"},
		{Key: "start.three.first", What: "three nodes, first start, ready", Note: "257 groups grown to three voters"},
		{Key: "start.three.again", What: "three nodes, again, ready"},
		{Key: "start.three.again.writable", What: "three nodes, again, a client has written to every shard"},
	} {
		row.Part, row.Unit, row.Values = part, "s", times[row.Key]
		e.rep.addTrial(row)
	}
	return nil
}

func (e *env) startOne(ctx context.Context, nodes int, times map[string][]float64) error {
	key := map[int]string{1: "start.one", 3: "start.three"}[nodes]
	took := func(name string, since time.Time) {
		times[key+name] = append(times[key+name], time.Since(since).Seconds())
	}
	c, err := e.prepare(cluster.Config{Nodes: nodes})
	if err != nil {
		return err
	}
	defer c.close()
	t := time.Now()
	if err := c.Start(ctx); err != nil {
		return err
	}
	took(".first", t)
	var dirs map[eggs.ShardID]eggs.InodeID
	if nodes > 1 {
		w, err := c.writer(ctx)
		if err != nil {
			return err
		}
		dirs = w.dirs
		w.c.Close()
	}
	var wg sync.WaitGroup
	for _, n := range c.Nodes() {
		wg.Go(func() { _ = n.Stop() })
	}
	wg.Wait()
	t = time.Now()
	if err := c.Start(ctx); err != nil {
		return err
	}
	took(".again", t)
	if nodes == 1 {
		return nil
	}
	l, err := client.Open(ctx, client.Config{Addrs: c.Addrs(), KeyFile: c.Key()})
	if err != nil {
		return err
	}
	defer l.Close()
	w := &writer{c: l, dirs: dirs}
	if err := w.everywhere(ctx); err != nil {
		return err
	}
	took(".again.writable", t)
	return nil
}

// idle measures CPU and memory of a cluster without clients.
func (e *env) idle(ctx context.Context, part string) error {
	c, err := e.cluster(ctx, 3)
	if err != nil {
		return err
	}
	defer c.close()
	e.progressf("idle: %s", idleDelay+idleFor)
	if !backoff.Sleep(ctx, idleDelay) {
		return ctx.Err()
	}
	a, t := ticks(c.pids()), time.Now()
	if !backoff.Sleep(ctx, idleFor) {
		return ctx.Err()
	}
	cpu := 100 * (ticks(c.pids()) - a) / time.Since(t).Seconds()
	e.rep.addTrial(Row{
		Key: "idle.cpu", Part: part, What: "CPU of all three nodes", Unit: "% of a core", Values: []float64{cpu},
	})
	e.rep.addTrial(Row{
		Key: "idle.memory", Part: part, What: "memory of all three nodes, empty", Unit: "MiB",
		Values: []float64{memory(c.pids(), "VmRSS")},
	})
	return nil
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return strconv.Itoa(n) + " " + what + "s"
}

// small returns the flags of a job with small files.
func (e *env) small(size, callers int) []string {
	count := pick(e, 10_000, 1000)
	if callers == 1 {
		count = pick(e, 2000, 300)
	}
	return []string{
		"--size", strconv.Itoa(size), "--callers", strconv.Itoa(callers), "--count", strconv.Itoa(count),
		"--limit", perAction.String(),
	}
}

// warmUp does an action for a second without measuring it. New processes have yet to get their connections and buffers.
func (e *env) warmUp(ctx context.Context, part string, s system, action string, args ...string) {
	only := []string{action}
	e.run(ctx, s, job{
		part: part, variant: "warm", label: "warm-up", only: only, hide: only, args: append(args, "--limit", "1s"),
	})
}

// library measures small files through the client library, and many callers.
func (e *env) library(ctx context.Context, part string) error {
	c, err := e.cluster(ctx, 3)
	if err != nil {
		return err
	}
	defer c.close()
	s := c.viaLibrary()
	e.warmUp(ctx, part, s, "create", e.small(1024, 16)...)
	for _, callers := range []int{1, 16, 256} {
		e.run(ctx, s, job{
			part: part, variant: fmt.Sprintf("1k.%d", callers), label: "1 KiB, " + plural(callers, "caller"),
			only: []string{"create", "stat", "mkdir", "unlink"}, args: e.small(1024, callers),
			names: map[string]string{"mkdir": "mkdir, " + plural(callers, "caller")},
		})
	}
	for _, callers := range []int{16, 256} {
		for _, dirs := range []int{1, 64} {
			label := fmt.Sprintf("%s, %s", plural(dirs, "parent"), plural(callers, "caller"))
			names := map[string]string{
				"mkdir": "mkdir in " + label, "move": "rename files in " + label,
				"movedir": "rename directories in " + label,
			}
			e.run(ctx, s, job{
				part: part, variant: fmt.Sprintf("tree%d.%d", dirs, callers), label: label,
				only: []string{"mkdir", "move", "movedir"}, names: names,
				args: append(e.small(1024, callers), "--dirs", strconv.Itoa(dirs)),
			})
		}
	}
	return nil
}
