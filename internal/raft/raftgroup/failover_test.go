package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// A node that is gone is certain: its groups are all taken over at once, by both
// survivors alike, and go back to it, not before Timers.Stabilize has passed.
func TestKilledNodeFailsOverAndBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 60, func(cfg *Config) { cfg.Timers.Stabilize = 500 * time.Millisecond })
		dead := c.nodes[1]
		start := time.Now()
		dead.stop()
		c.writable()
		t.Logf("all writable after %v, leaders %v", time.Since(start), c.spread())
		for id, n := range c.spread() {
			if n < 20 || n > 40 {
				t.Errorf("node %s leads %d of 60", id, n)
			}
		}
		dead.start(c.groups)
		wait.Until(t, "its share of leaders is back", c.leading(20, 20, 20))
		c.writable()
	})
}

// A node that hangs answers nothing and refuses nothing. Its groups are taken
// over within three seconds, it says Unavailable within about one, and when it resumes it acknowledges nothing and
// shows nobody what is out of date.
func TestCutOffLeaderIsDeposedAndServesNothingStale(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 12, nil)
		const g = eggs.GroupID(4)
		old := c.leader(g)
		require.NoError(t, c.put(g, "k=old", wait.Limit))
		// A reader that never stops asking the old leader, through the cut and after.
		var stale sync.Map
		newer := make(chan struct{})
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for ctx.Err() == nil {
					since := false
					select {
					case <-newer:
						since = true
					default:
					}
					v, err := old.get(g, "k", 300*time.Millisecond)
					if err == nil && v == "old" && since {
						stale.Store(v, true)
					}
					time.Sleep(2 * time.Millisecond) // a refusal takes no time
				}
			})
		}
		start := time.Now()
		c.net.isolate(old.id, true)
		survivors := &testCluster{t: t, tb: t, net: c.net, groups: c.groups}
		for _, x := range c.nodes {
			if x != old {
				survivors.nodes = append(survivors.nodes, x)
			}
		}
		wait.Until(t, "the old leader says Unavailable", func() bool {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
			defer cancel()
			_, err := old.host.Group(g).Propose(ctx, []byte("k=lost"))
			return errors.Is(err, eggs.Unavailable) || errors.Is(err, eggs.NotLeader)
		})
		t.Logf("unavailable after %v", time.Since(start))
		survivors.writable()
		t.Logf("all writable after %v", time.Since(start))
		require.NoError(t, survivors.put(g, "k=new", wait.Limit))
		close(newer)
		time.Sleep(300 * time.Millisecond)
		c.net.isolate(old.id, false)
		wait.Until(t, "the old leader follows", func() bool {
			_ = c.put(g, "x=1", time.Second) // tells followers what is committed
			return !old.host.Group(g).Leads() && old.host.Group(g).raft.CommitIndex()+2 >=
				c.leader(g).host.Group(g).raft.CommitIndex()
		})
		cancel()
		all.Wait()
		stale.Range(func(k, _ any) bool { t.Errorf("stale read of %v", k); return true })
		wait.Until(t, "the leader, whoever it is by now, serves reads", func() bool {
			v, err := c.leader(g).get(g, "k", time.Second)
			if err == nil && v != "new" {
				t.Errorf("read %q", v)
			}
			return err == nil
		})
	})
}

// Two nodes that lost each other while a third sees both must not depose each
// other's leaders forever: nobody but one of them considers any node dead.
func TestPartialPartitionDeposesNoLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 30, func(cfg *Config) { cfg.Timers.Stabilize = time.Minute })
		terms := func() (sum uint64) {
			_, ts := c.nodes[2].host.Leaders()
			for _, x := range ts {
				sum += x
			}
			return sum
		}
		before := terms()
		c.net.cut(1, 2, true)
		deadline := time.Now().Add(3 * time.Second)
		for time.Now().Before(deadline) {
			for _, g := range c.groups {
				require.NoError(t, c.put(g, "x=1", wait.Limit))
			}
			time.Sleep(250 * time.Millisecond)
		}
		if after := terms(); after != before {
			t.Errorf("terms rose by %d while one link of three was cut", after-before)
		}
		c.net.cut(1, 2, false)
		c.writable()
	})
}

// SIGTERM: leaderships are handed over before the process ends, so writers
// notice a few milliseconds, and nothing is left Indeterminate.
func TestHandoverLosesNothing(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 60, nil)
		ctx, cancel := context.WithCancel(context.Background())
		var all sync.WaitGroup
		var mu sync.Mutex
		bad := map[string]int{}
		for i := range 16 {
			all.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					for _, x := range c.nodes {
						_, err := x.host.Group(eggs.GroupID(i)).Propose(context.Background(),
							fmt.Appendf(nil, "k=%d", n))
						if err != nil && !errors.Is(err, eggs.NotLeader) {
							mu.Lock()
							bad[err.Error()]++
							mu.Unlock()
						}
					}
					time.Sleep(time.Millisecond) // a refusal takes no time
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		start := time.Now()
		hctx, hcancel := context.WithTimeout(ctx, 5*time.Second)
		if err := c.nodes[0].host.Handover(hctx); err != nil {
			t.Errorf("handover: %v", err)
		}
		hcancel()
		t.Logf("handover took %v", time.Since(start))
		time.Sleep(100 * time.Millisecond)
		cancel()
		all.Wait()
		for text, n := range bad {
			t.Errorf("%d times: %s", n, text)
		}
		if n := c.spread()[1]; n != 0 {
			t.Errorf("it still leads %d", n)
		}
	})
}

// Leaderships that are not where they belong go there, all of them, soon.
func TestBalance(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 60, func(cfg *Config) { cfg.Timers.Stabilize = time.Second })
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		var all sync.WaitGroup
		for _, g := range c.groups {
			all.Go(func() {
				for ctx.Err() == nil {
					if c.leader(g).host.Group(g).Transfer(ctx, 1) == nil {
						return
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		all.Wait()
		t.Logf("after transfers %v", c.spread())
		start := time.Now()
		wait.Until(t, "balance", c.leading(20, 20, 20))
		t.Logf("balanced after %v", time.Since(start))
	})
}

// Two of five may fail at one instant: three are a majority of every group.
func TestFiveNodesLoseTwo(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 5, 50, nil)
		start := time.Now()
		var all sync.WaitGroup
		for _, x := range c.nodes[1:3] {
			all.Go(x.stop)
		}
		all.Wait()
		c.writable()
		t.Logf("all writable after %v, leaders %v", time.Since(start), c.spread())
		for _, x := range c.up() {
			leaders, _ := x.host.Leaders()
			for _, g := range c.groups {
				wait.Until(t, "the table names the leader", func() bool {
					leaders, _ = x.host.Leaders()
					return leaders[g] == c.leader(g).id
				})
			}
		}
	})
}

// Why: of five nodes two die at one time, and for some milliseconds some survivors know of one only.
// If the first to take over depends on that, two campaign, neither has three votes, and the group is
// without a leader for seconds.
func TestSuccessionOfTwo(t *testing.T) {
	voters := []eggs.NodeID{1, 2, 3, 4, 5}
	firsts := map[eggs.NodeID]int{}
	for g := range eggs.GroupID(100) {
		for _, leader := range voters {
			one := takeoverOrder(g, voters, leader, []eggs.NodeID{leader})
			firsts[one[0]]++
			for _, second := range voters {
				if second == leader || second == one[0] {
					continue
				}
				if both := takeoverOrder(g, voters, leader, []eggs.NodeID{leader, second}); both[0] != one[0] {
					t.Fatalf("group %s, leader %s: %s is first, and when %s is known to be down as well %s is", g, leader,
						one[0], second, both[0])
				}
			}
		}
	}
	for n, times := range firsts {
		if times < 90 || times > 110 {
			t.Errorf("node %s is first %d times of 500: the survivors' shares are not alike", n, times)
		}
	}
}

// A node whose clock is wrong must not lead while others can.
func TestAbstainingNodeLeadsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 12, func(cfg *Config) { cfg.Timers.Stabilize = 300 * time.Millisecond })
		c.nodes[0].host.Abstain(true)
		wait.Until(t, "no leaderships", func() bool { return c.spread()[1] == 0 })
		c.writable()
		c.nodes[0].host.Abstain(false)
		wait.Until(t, "its share is back", func() bool { return c.spread()[1] == 4 })
	})
}

// TestLateAnswerTakesNoReportBack: the answer to our ping may have been written before the other
// node found a third one dead, and come after its report of that. Treating it as newer made every
// second takeover from a killed node wait for the next ping.
func TestLateAnswerTakesNoReportBack(t *testing.T) {
	h := &Host{incarnation: 5, start: time.Now(), store: &store{state: &statestore.Store{}}}
	h.monitor = newMonitor(h)
	answer := h.appendPingBody(nil, 0)
	h.monitor.downs = []eggs.NodeID{9}
	report := h.appendPingBody(nil, 0)
	p := &peer{host: h, id: 2}
	for _, body := range [][]byte{report, answer} {
		_, err := h.takePingBody(p, body)
		require.NoError(t, err)
		if !slices.Equal(p.downs, h.monitor.downs) {
			t.Fatalf("reported down: %v", p.downs)
		}
	}
	h.monitor.downs = nil
	if _, err := h.takePingBody(p, h.appendPingBody(nil, 0)); err != nil || len(p.downs) != 0 {
		t.Fatalf("it is back, and reported down: %v, %v", p.downs, err)
	}
	h.incarnation, h.monitor.version, h.monitor.downs = 4, 0, []eggs.NodeID{8} // started again
	if _, err := h.takePingBody(p, h.appendPingBody(nil, 0)); err != nil || len(p.downs) != 1 {
		t.Fatalf("a new process is not heard: %v, %v", p.downs, err)
	}
}

// TestDeposedLeaderOfReaders: when a candidate that nobody could hear has taken the voters to another term, the
// leader of the one before learns it from a read, not from the next write, which may never come. Guard: send in
// read.go, which has raft send an entry when a voter is of another term.
func TestDeposedLeaderOfReaders(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 3, nil)
		const g = eggs.GroupID(1)
		require.NoError(t, c.put(g, "k=v", wait.Limit))
		old := c.leader(g)
		group := old.host.Group(g)
		term := group.raft.CurrentTerm()
		wait.Until(t, "both followers have answered for the last entry", func() bool {
			return !slices.ContainsFunc(c.nodes, func(x *testNode) bool {
				return x != old && group.matched(x.id, term) < group.raft.LastIndex()
			})
		})
		for _, x := range c.nodes {
			if x == old {
				continue
			}
			x.host.Group(g).inject(&raft.RequestVoteRequest{
				RPCHeader: newRaftName(x.id).header, Term: term + 1, LeadershipTransfer: true,
			})
		}
		wait.Until(t, "the voters are of another term", func() bool {
			return !slices.ContainsFunc(c.nodes, func(x *testNode) bool {
				return x != old && x.host.Group(g).raft.CurrentTerm() == term
			})
		})
		if group.raft.State() != raft.Leader || group.raft.CurrentTerm() != term {
			t.Fatal("the old leader knows already")
		}
		wait.Until(t, "it can be read again", func() bool {
			v := ""
			for _, x := range c.nodes {
				if got, err := x.get(g, "k", time.Second); err == nil {
					v = got
				}
			}
			return v == "v"
		})
	})
}
