package sim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/wire"
)

// clientCounts is the number of clients of each kind in a run: about ten in all, enough for contention.
type clientCounts struct {
	names, files, dirs, versions int
	operations                   int // of each
}

func (s Seed) clientCounts() clientCounts {
	if s.hasSnapshots() {
		return clientCounts{names: 1, files: 1, dirs: 2, versions: 4, operations: 22}
	}
	c := clientCounts{names: 2 + int(s.of('z', 1)%4), files: 1 + int(s.of('z', 2)%4), operations: 40}
	c.dirs = 10 - c.names - c.files
	return c
}

// Report is the result of one run.
type Report struct {
	Seed     Seed
	Faults   []string // broken invariants; the first one ended the run
	Sum      uint64   // checksum of all messages with their times and outcomes
	Events   int      // the number of messages
	Took     time.Duration
	Lookups  int // lookups of clients that hold leases
	Known    int // of them, cache hits
	Confined int // messages of clients that are confined to a volume
	trace    *trace
	history  []history.Event

	oneSteps  oneSteps
	snapshots [snapshotEvents]int64
}

// Trace prints the last n messages.
func (r *Report) Trace(n int) string { return r.trace.end(n) }

// Run runs a seed. It must be called in a bubble of testing/synctest.
func Run(seed Seed) *Report {
	w := newWorld(seed)
	w.setUp()
	w.runClients(seed.clientCounts())
	if !w.over() {
		w.quiesce()
	}
	if !w.over() && seed.hasSnapshots() {
		w.outliveTree()
	}
	if !w.over() {
		w.empty()
	}
	r := &Report{Seed: seed, Took: w.now(), history: w.history}
	if w.lost {
		r.history = nil
	}
	w.close()
	r.Lookups, r.Known, r.oneSteps = w.lookups.all, w.lookups.known, w.oneSteps
	for i := range r.snapshots {
		r.snapshots[i] = w.snapshots.counts[i].Load()
	}
	r.Confined = int(w.confined.Load())
	r.Faults, r.Sum, r.Events, r.trace = w.faults, w.trace.sum, len(w.trace.all), &w.trace
	return r
}

// CheckHistory checks that the history of the namesClient actors is linearizable. It must be called outside the bubble,
// since it has a time limit.
func (r *Report) CheckHistory() {
	if len(r.Faults) > 0 {
		return
	}
	for _, v := range check.Linearizable("names", r.history, time.Minute, "") {
		if !v.OK {
			r.Faults = append(r.Faults, fmt.Sprintf("invariant 35: %s", v.Text))
			r.Faults = append(r.Faults, v.Excerpt...)
		}
	}
}

// setUp makes the first directories, without faults.
func (w *World) setUp() {
	w.faultsOff.Store(true)
	defer w.faultsOff.Store(false)
	c := w.client(1)
	defer c.Close()
	c.setUpCluster()
	keep := &wire.SnapshotPolicy{KeepForNs: int64(12 * time.Hour)}
	if !w.keepsAll {
		keep = &wire.SnapshotPolicy{KeepForNs: int64(c.next() % 3e9), KeepVersions: uint32(c.to(2))}
	}
	c.checkError("set policy", c.SetPolicy(w.ctx, eggs.Root, &wire.Policies{Snapshot: keep}, 0))
	for _, name := range []string{"one", "two"} {
		a, err := c.Mkdir(w.ctx, eggs.Root, name, client.CreateOptions{})
		c.checkError("mkdir", err)
		w.namesDirs = append(w.namesDirs, a.ID)
	}
	c.setUpVolumes()
	if w.seed.hasSnapshots() {
		c.setUpTrees()
		w.snapshots.bystander = w.client(111)
	}
	for _, n := range w.nodes {
		n.startMaintenance()
	}
}

// runClients has all clients work while the nemesis does.
func (w *World) runClients(by clientCounts) {
	ctx, stop := context.WithCancel(w.ctx)
	var actors, others sync.WaitGroup
	name := uint64(1)
	startWith := func(connect func(name uint64) *actor, f func(c *actor)) {
		name++
		c := connect(name)
		actors.Go(func() {
			defer c.end()
			f(c)
		})
	}
	start := func(f func(c *actor)) { startWith(w.client, f) }
	where := 1 + int(w.seed.of('z', 3)%uint64(len(w.namesDirs)))
	for i := range by.names {
		connect := w.client
		if !w.seed.one(4, 'z', 4, uint64(i)) {
			connect = w.holder
		}
		startWith(connect, func(c *actor) { c.namesClient(w.namesDirs[i%where], by.operations) })
	}
	for i := range by.files {
		start(func(c *actor) {
			c.settleIn(i%3, w.seed.one(2, 'V', c.id))
			c.filesClient(by.operations)
		})
	}
	for i := range by.dirs {
		start(func(c *actor) {
			c.settleIn(i%3, w.seed.one(2, 'V', c.id))
			c.dirsClient(by.operations)
		})
	}
	for i := range by.versions {
		start(func(c *actor) {
			c.settleIn(i%3, false)
			c.versionsClient(2 * by.operations)
		})
	}
	start(func(c *actor) { c.retireDisks() })
	name += 1 + name%2 // so that the next one writes behind
	other := w.client(name)
	defer other.Close()
	startWith(w.holder, func(c *actor) { c.soleClient(other, by.operations/4) })
	for i, connect := range []func(uint64) *actor{w.holder, w.client, w.forgetfulClient} { // none writes behind
		startWith(connect, func(c *actor) {
			c.settleIn(0, i == 0)
			c.linksClient(by.operations / 2)
		})
	}
	if w.seed.hasSnapshots() {
		w.startSnapshotClients(ctx, &others)
	}
	others.Go(func() { w.nemesis(ctx) })
	others.Go(func() {
		for n := uint64(0); backoff.Sleep(ctx, w.seed.between(400*time.Millisecond, 4*time.Second, 'I', n)); n++ {
			w.inspect()
		}
	})
	actors.Wait()
	stop()
	others.Wait()
}

// quiesce ends all faults, lets everything in flight arrive, and then checks the result.
func (w *World) quiesce() {
	w.faultsOff.Store(true)
	for _, n := range w.nodes {
		n.skew.Store(0)
		n.restart()
		n.stopMaintenance()
	}
	backoff.Sleep(w.ctx, quiesceTime)
	w.inspect() // this brings all replicas up to date: each node then knows which disks are leaving

	// The background work restarts and scans everything once more, now that nothing changes.
	for _, n := range w.nodes {
		n.startMaintenance()
	}
	backoff.Sleep(w.ctx, 15*maintenanceInterval)
	for _, n := range w.nodes {
		n.stopMaintenance()
	}
	backoff.Sleep(w.ctx, serverTimeout)
	if w.inspect(); !w.over() {
		w.checkFinal()
	}
}

// quiesceTime is longer than anything is in flight.
const quiesceTime = 70 * time.Second

// close ends everything that runs, and waits for it: a bubble's time ends with its first goroutine.
func (w *World) close() {
	w.cancel()
	if c := w.snapshots.bystander; c != nil {
		c.Close()
	}
	for _, n := range w.nodes {
		n.stopMaintenance()
	}
	for _, s := range w.servers {
		s.Close()
	}
	for _, g := range w.all() {
		g.mu.Lock()
		g.leaveUnknown(g.inflight)
		g.leader, g.inflight = nil, nil
		for _, r := range g.replicas {
			if r.leadership != nil {
				r.leadership.end()
			}
		}
		g.mu.Unlock()
	}
	time.Sleep(quiesceTime)
}
