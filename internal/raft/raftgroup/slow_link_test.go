package raftgroup

import (
	"context"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// delay gives the links between a node and some others a round trip.
func (c *testCluster) delay(trip time.Duration, a eggs.NodeID, others ...eggs.NodeID) {
	for _, b := range others {
		c.net.memory.Set(ipOf(a), ipOf(b), memnet.Path{Delay: trip / 2})
		c.net.memory.Set(ipOf(b), ipOf(a), memnet.Path{Delay: trip / 2})
	}
}

// ledFor lets some time pass, in which no group may be without a leader for more than 3 s.
func (c *testCluster) ledFor(d time.Duration) {
	c.t.Helper()
	lastLed := map[eggs.GroupID]time.Time{}
	for start := time.Now(); time.Since(start) < d; time.Sleep(50 * time.Millisecond) {
		for _, g := range c.groups {
			for _, x := range c.up() {
				if x.host.Group(g).Leads() || lastLed[g].IsZero() {
					lastLed[g] = time.Now()
				}
			}
			if gap := time.Since(lastLed[g]); gap > 3*time.Second {
				c.t.Fatalf("group %s has had no leader for %v", g, gap)
			}
		}
	}
}

// TestSlowNodeLeadsLast: it gives its leaderships away, gets none after a restart or a failover, and leads again when
// its link has recovered.
func TestSlowNodeLeadsLast(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 12, nil)
		wait.Until(t, "leaderships are balanced", c.leading(4, 4, 4))
		leadsNothing := func(when string) {
			t.Helper()
			c.ledFor(15 * time.Second)
			if s := c.spread(); s[3] != 0 || s[1]+s[2] != 12 {
				t.Fatalf("%s the nodes lead %v", when, s)
			}
		}
		c.delay(600*time.Millisecond, 3, 1, 2)
		leadsNothing("behind a slow link")
		c.nodes[2].stop()
		c.nodes[2].start(c.groups)
		leadsNothing("after its restart")
		c.nodes[0].stop()
		c.writable()
		for range 6 {
			leadsNothing("as the only other node")
		}

		c.nodes[0].start(c.groups)
		c.net.memory.Heal()
		c.ledFor(slowHold + 15*time.Second)
		if !c.leading(4, 4, 4)() {
			t.Errorf("after the recovery the nodes lead %v", c.spread())
		}
	})
}

// TestPausedNodeIsNotSlow: the pings that have waited for a node count as one.
func TestPausedNodeIsNotSlow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 3, nil)
		time.Sleep(10 * time.Second)
		c.net.isolate(3, true)
		time.Sleep(4 * time.Second)
		c.net.isolate(3, false)
		time.Sleep(15 * time.Second)
		if !c.leading(1, 1, 1)() {
			t.Errorf("the nodes lead %v", c.spread())
		}
	})
}

// TestDrainAndFailoverWithSlowLinks: slow nodes take over if no other can.
func TestDrainAndFailoverWithSlowLinks(t *testing.T) {
	const trip = 200 * time.Millisecond
	for name, x := range map[string]struct {
		nodes int
		slow  func(c *testCluster)
	}{
		"all links":          {3, func(c *testCluster) { c.delay(trip, 1, 2, 3); c.delay(trip, 2, 3) }},
		"one node elsewhere": {3, func(c *testCluster) { c.delay(trip, 3, 1, 2) }},
		"two equal sites":    {4, func(c *testCluster) { c.delay(trip, 1, 3, 4); c.delay(trip, 2, 3, 4) }},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := startTestCluster(t, x.nodes, 12, nil)
				x.slow(c)
				c.ledFor(15 * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()
				for _, drained := range c.nodes[:2] {
					require.NoError(t, drained.host.Handover(ctx))
					c.ledFor(time.Second)
				}
				c.writable()
				if s := c.spread(); s[1]+s[2] != 0 {
					t.Fatalf("after the drain the nodes lead %v", s)
				}
				c.nodes[2].stop()
				c.ledFor(10 * time.Second)
				c.writable()
			})
		})
	}
}

// TestRestartAtLargerSite: its other nodes do not become slow while most of those that run are at the other site.
func TestRestartAtLargerSite(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 5, 10, nil)
		c.delay(200*time.Millisecond, 4, 1, 2, 3)
		c.delay(200*time.Millisecond, 5, 1, 2, 3)
		time.Sleep(20 * time.Second)
		c.nodes[2].stop()
		c.ledFor(20 * time.Second)
		if s := c.spread(); s[1]+s[2] != 10 {
			t.Errorf("the nodes lead %v", s)
		}
	})
}

// TestFailoverBesideSlowNode: the fast node takes over, although its election has to cross the slow link.
func TestFailoverBesideSlowNode(t *testing.T) {
	for _, trip := range []time.Duration{300 * time.Millisecond, 550 * time.Millisecond, 800 * time.Millisecond} {
		inBubble(t, func(t *testing.T) {
			c := startTestCluster(t, 3, 12, nil)
			c.delay(trip, 3, 1, 2)
			c.ledFor(20 * time.Second)
			c.nodes[0].stop()
			for start := time.Now(); c.spread()[2] < 12; time.Sleep(10 * time.Millisecond) {
				if s := c.spread(); s[3] > 0 || time.Since(start) > 6*trip {
					t.Fatalf("with a round trip of %v, the nodes lead %v after %v", trip, s, time.Since(start))
				}
			}
		})
	}
}
