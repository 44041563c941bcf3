package raftgroup

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
)

// SIGKILL of one node under load, then of all at one instant: nothing that was
// acknowledged is lost, and the replicas of every group are equal.
func TestNothingAcknowledgedIsLostBySIGKILL(t *testing.T) {
	needs.Time(t)
	ps := newProcesses(t, 3, eggs.Groups)
	start := time.Now()
	ps.start(ps.nodes...)
	ps.writable()
	t.Logf("first start: writable after %v", time.Since(start))

	var mu sync.Mutex
	acked := map[string]int{}
	var stop atomic.Bool
	var all sync.WaitGroup
	for w := range 32 {
		all.Go(func() {
			r := seed.Rand(t, uint64(w))
			for i := 0; !stop.Load(); i++ {
				g, key := r.IntN(eggs.Groups), fmt.Sprintf("%d.%d", w, i)
				if ps.put(g, key+"=v", 300*time.Millisecond) {
					mu.Lock()
					acked[key] = g
					mu.Unlock()
				}
			}
		})
	}
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(acked)
	}
	awaitWrites := func() {
		before := count()
		wait.Until(t, "more writes are acknowledged", func() bool { return count() >= before+2*eggs.Groups })
	}
	awaitWrites()
	victim := ps.nodes[1]
	victim.kill()
	t.Logf("one killed: writable after %v", ps.writable())
	ps.start(victim)
	wait.Until(t, "the killed node is back", func() bool { return victim.stat(false).Terms > 0 })
	awaitWrites()
	for _, c := range ps.nodes {
		_ = c.cmd.Process.Kill()
	}
	stop.Store(true)
	for _, c := range ps.nodes {
		c.kill()
	}
	all.Wait()
	start = time.Now()
	ps.start(ps.nodes...)
	ps.writable()
	t.Logf("all killed: writable after %v; %d writes acknowledged", time.Since(start), len(acked))
	lost := 0
	for key, g := range acked {
		if ps.get(g, key) != "v" {
			lost++
		}
	}
	if lost > 0 {
		t.Errorf("%d of %d acknowledged writes are lost", lost, len(acked))
	}
	ps.sameHashes()
}

// A stopped process holds its connections open and refuses nothing. It is
// replaced, and when it continues it does no harm.
func TestStoppedProcessIsReplaced(t *testing.T) {
	needs.Time(t)
	ps := newProcesses(t, 3, eggs.Groups)
	for _, c := range ps.nodes {
		c.conf.Timers.Stabilize = time.Hour // a leadership that moves back raises a term, too
	}
	ps.start(ps.nodes...)
	ps.writable()
	leader := -1
	wait.Until(t, "group 0 takes a write", func() bool {
		leader = slices.IndexFunc(ps.nodes, func(c *child) bool { return c.ask("put 0 k=old", wait.Limit) == "ok" })
		return leader >= 0
	})
	victim := ps.nodes[leader]
	_ = victim.cmd.Process.Signal(syscall.SIGSTOP)
	start := time.Now()
	rest := &processes{t: t, nodes: slices.Delete(slices.Clone(ps.nodes), leader, leader+1)}
	rest.writable()
	t.Logf("writable after %v", time.Since(start))
	if !rest.put(0, "k=new", wait.Limit) {
		t.Fatal("no write")
	}
	before := rest.nodes[0].stat(false).Terms
	_ = victim.cmd.Process.Signal(syscall.SIGCONT)
	for range 200 {
		if a := victim.ask("get 0 k", time.Second); a == "ok old" {
			t.Fatal("a stale read")
		}
	}
	ps.writable() // a write brings each group's term to the node
	wait.Until(t, "the node has learnt of its successors", func() bool { return victim.stat(false).Terms >= before })
	if after := rest.nodes[0].stat(false).Terms; after > before+10 {
		t.Errorf("terms rose by %d when it went on", after-before)
	}
	ps.writable()
}
