package raftgroup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// testDevice delays the syncs of a node's log.
type testDevice struct {
	stalledUntil atomic.Int64 // ns since 1970
	latency      atomic.Int64
	syncs        atomic.Int64
}

func (d *testDevice) stall(during time.Duration) {
	d.stalledUntil.Store(time.Now().Add(during).UnixNano())
}

func (d *testDevice) awaitRecovery() { time.Sleep(time.Until(time.Unix(0, d.stalledUntil.Load()))) }

func (d *testDevice) delay() {
	d.syncs.Add(1)
	d.awaitRecovery()
	time.Sleep(time.Duration(d.latency.Load()))
}

// startBalanced starts a cluster in which node i+1 leads the groups i and i+nodes.
func startBalanced(t *testing.T, nodes int, tune func(*Config)) *testCluster {
	c := startTestCluster(t, nodes, 2*nodes, tune)
	wait.Until(t, "the preferred nodes lead", func() bool {
		return !slices.ContainsFunc(c.groups, func(g eggs.GroupID) bool { return c.leader(g) != c.nodes[int(g)%nodes] })
	})
	return c
}

// terms returns the sum of the terms of all replicas, which every election raises.
func (c *testCluster) terms() (sum uint64) {
	for _, x := range c.up() {
		for _, g := range x.host.Groups() {
			sum += g.raft.CurrentTerm()
		}
	}
	return sum
}

// A leader whose log stalled kept its groups, since its heartbeats went on, and exited after ten seconds. Now it loses
// them, the idle ones too, serves no stale read, and gets them back some time after the stall.
func TestStalledLogLosesLeaderships(t *testing.T) {
	for _, stall := range []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute} {
		t.Run(stall.String(), func(t *testing.T) {
			if stall > 5*time.Second {
				needs.Time(t)
			}
			inBubble(t, func(t *testing.T) { testStalledLog(t, stall) })
		})
	}
}

func testStalledLog(t *testing.T, stall time.Duration) {
	events := make(chan string, 100)
	c := startBalanced(t, 3, func(cfg *Config) { cfg.Event = func(_, text string) { events <- text } })
	one, began := c.nodes[0], time.Now()
	one.device.stall(stall)
	var proposals sync.WaitGroup
	for entry, want := range []eggs.Kind{eggs.Indeterminate, eggs.NotLeader} { // the second waits for the first
		proposals.Go(func() {
			if _, err := one.host.Group(0).Propose(t.Context(), fmt.Appendf(nil, "%d=v", entry)); !errors.Is(err, want) {
				t.Errorf("proposal %d: %v, want %v", entry, err, want)
			}
		})
		time.Sleep(time.Millisecond)
	}
	proposals.Wait()
	wait.Until(t, "the idle group has moved", func() bool { return c.spread()[1] == 0 })
	c.writable()
	if took := time.Since(began); took > 2*time.Second {
		t.Errorf("changes were blocked for %v", took)
	}
	if v, err := one.get(0, "w", time.Second); !errors.Is(err, eggs.NotLeader) {
		t.Errorf("the former leader reads %q, %v", v, err)
	}
	if s := one.host.Group(0).Status(); s.State != "follower" || s.Leader != uint64(c.leader(0).id) {
		t.Errorf("its status is %v", s)
	}
	_, elected := c.nodes[1].host.Leaders()
	for time.Since(began) < stall+stallQuarantine-time.Second {
		if took := c.writable(); took > 100*time.Millisecond {
			t.Errorf("a later change took %v", took)
		}
		time.Sleep(time.Second / 2)
	}
	if _, terms := c.nodes[1].host.Leaders(); !slices.Equal(terms, elected) {
		t.Errorf("leaders changed before the end of the quarantine: terms %v, then %v", elected[:6], terms[:6])
	}
	wait.Until(t, "node 1 leads again", c.leading(2, 2, 2))
	if v, err := one.get(0, "1", time.Second); v != "" || err != nil {
		t.Errorf("the refused proposal reads as %q, %v", v, err)
	}
	c.sameState()
	if len(events) != 2 {
		t.Fatalf("%d events", len(events))
	}
	for _, want := range []string{" is stalled", " has been working again"} {
		if got := <-events; !strings.Contains(got, one.dir+want) {
			t.Errorf("event %q lacks %q", got, want)
		}
	}
}

// One slow sync of a follower delayed its next probe, and so the election, by ten seconds. The probes that correct its
// report end when they have done so.
func TestStallWithOneSlowSyncOfFollower(t *testing.T) {
	needs.Time(t)
	for _, slow := range []time.Duration{900 * time.Millisecond, 1200 * time.Millisecond, 2 * time.Second} {
		inBubble(t, func(t *testing.T) {
			c := startBalanced(t, 3, nil)
			one, two := c.nodes[0], c.nodes[1]
			time.Sleep(time.Second)
			one.device.stall(4 * time.Second)
			two.device.stall(slow)
			began := time.Now()
			if _, err := one.host.Group(0).Propose(t.Context(), []byte("k=v")); !errors.Is(err, eggs.Indeterminate) {
				t.Errorf("the stalled leader answers %v", err)
			}
			c.writable()
			// One pass notices the stall, one the probes of the followers, and the election takes less than a third.
			if took := time.Since(began); took > max(slow, time.Second)+3*one.host.cfg.Timers.Ping {
				t.Errorf("a sync of %v: changes were blocked for %v", slow, took)
			}
			before := two.device.syncs.Load()
			one.device.awaitRecovery()
			if n := two.device.syncs.Load() - before; n > 50 {
				t.Errorf("a sync of %v: %d more during the stall", slow, n)
			}
		})
	}
}

// Leases and registrations are renewed by a Read, and a successor waits for them from its election on. So a blocked
// leader must confirm no Read after that, although its raft still leads.
func TestBlockedLeaderConfirmsNoRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startBalanced(t, 3, nil)
		one, two := c.nodes[0], c.nodes[1]
		time.Sleep(time.Second)
		one.device.stall(3 * time.Second)
		proposed := make(chan error, 1)
		go func() {
			_, err := one.host.Group(0).Propose(t.Context(), []byte("k=v"))
			proposed <- err
		}()
		time.Sleep(100 * time.Millisecond)
		if v, err := one.get(0, "k", time.Second); v != "" || err != nil {
			t.Errorf("before the election it reads %q, %v", v, err)
		}
		two.host.monitor.campaign(two.host.Group(0), 0, two.host.now())
		wait.Until(t, "node 2 leads", two.host.Group(0).Leads)
		if !one.host.Group(0).Leads() {
			t.Error("the blocked leader has noticed the election")
		}
		if v, err := one.get(0, "k", time.Second); !errors.Is(err, eggs.Unavailable) {
			t.Errorf("after the election it reads %q, %v", v, err)
		}
		if err := <-proposed; !errors.Is(err, eggs.Indeterminate) {
			t.Errorf("its proposal ends with %v", err)
		}
		one.device.awaitRecovery()
		c.writable()
		c.sameState()
	})
}

// An election needs more syncs than a change. So leaders stay while no majority without them is much faster.
func TestStallWithoutFasterMajority(t *testing.T) {
	stall := func(nodes []*testNode) {
		for _, x := range nodes {
			x.device.stall(15 * time.Second)
		}
	}
	slow := func(ms ...time.Duration) func(*testCluster) {
		return func(c *testCluster) {
			for i, x := range c.nodes {
				x.device.latency.Store(int64(ms[i] * time.Millisecond))
			}
		}
	}
	for _, x := range []struct {
		name  string
		nodes int
		fault func(*testCluster)
	}{
		{"a single node", 1, func(c *testCluster) { stall(c.nodes) }},
		{"one of two stalls", 2, func(c *testCluster) { stall(c.nodes[:1]) }},
		{"two of three stall", 3, func(c *testCluster) { stall(c.nodes[:2]) }},
		{"all stall", 3, func(c *testCluster) { stall(c.nodes) }},
		{"all are slow", 3, slow(1500, 2000, 3000)},
		{"one is slower", 3, slow(1800, 300, 400)},
	} {
		t.Run(x.name, func(t *testing.T) {
			needs.Time(t)
			inBubble(t, func(t *testing.T) {
				c := startBalanced(t, x.nodes, nil)
				before := c.terms()
				x.fault(c)
				for range 3 {
					_, err := c.nodes[0].host.Group(0).Propose(t.Context(), []byte("k=v"))
					require.NoError(t, err)
					c.writable()
				}
				if after := c.terms(); after != before || c.nodes[0].host.LogHealth().Quarantined {
					t.Errorf("terms rose from %d to %d; %+v", before, after, c.nodes[0].host.LogHealth())
				}
				time.Sleep(10 * time.Second)
				probes := func() int64 { // empty entries for slow followers may still be committed
					synctest.Wait()
					return c.nodes[0].device.syncs.Load() - int64(c.nodes[0].host.store.log.Stats().Commits)
				}
				earlier := probes()
				time.Sleep(10 * minIdleProbe)
				if n := probes() - earlier; n > 11 {
					t.Errorf("%d probes of an idle log", n)
				}
			})
		})
	}
}

// A disk that stalls again and again is noticed without any change, and soon gets no leaderships between its stalls.
func TestRepeatedStalls(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := startBalanced(t, 3, nil)
		one := c.nodes[0]
		for round := range 5 {
			one.device.stall(5 * time.Second)
			one.device.awaitRecovery()
			if n := c.spread()[1]; n > 0 {
				t.Errorf("it leads %d groups at the end of stall %d", n, round)
			}
			time.Sleep(18 * time.Second)
			if n := c.spread()[1]; n > 0 && round >= 2 {
				t.Errorf("it leads %d groups again after stall %d", n, round)
			}
		}
		wait.Until(t, "node 1 leads again", c.leading(2, 2, 2))
	})
}

// A stalled device can block the state machine while the log is idle. That must not end the node either.
func TestStalledDeviceBlocksApply(t *testing.T) {
	needs.Time(t)
	for _, nodes := range []int{1, 3} {
		inBubble(t, func(t *testing.T) {
			c := startBalanced(t, nodes, nil)
			one := c.nodes[0]
			time.AfterFunc(30*time.Second, one.held.shut())
			time.AfterFunc(100*time.Millisecond, func() { one.device.stall(30 * time.Second) })
			if took := c.writable(); nodes > 1 && took > 3*time.Second {
				t.Errorf("changes were blocked for %v", took)
			}
			one.device.awaitRecovery()
			c.sameState()
		})
	}
}

// A leader that has vacated a group in vain must become known again, or no client would find it.
func TestVacatedLeadershipIsResumed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startBalanced(t, 3, nil)
		one, two := c.nodes[0], c.nodes[1]
		for _, x := range c.nodes[1:] {
			x.host.Group(0).campaignAfter.Store(x.host.now() + int64(time.Hour))
		}
		one.device.stall(3 * time.Second)
		_, err := one.host.Group(0).Propose(t.Context(), []byte("k=v"))
		require.NoError(t, err)
		if row := two.host.leaders.get(0); row.node != 0 {
			t.Errorf("the group was not vacated: %+v", row)
		}
		wait.Until(t, "the leader is known", func() bool { return two.host.leaders.get(0).node == one.id })
	})
}
