package raftgroup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

// A cluster begins as one node and grows: every group gets two more voters,
// while it is being written to, and loses none of it.
func TestGrowFromOneToThree(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, eggs.Groups, nil)
		start := time.Now()
		c.startAll()
		c.begin()
		c.writable()
		t.Logf("one node: all writable after %v", time.Since(start))
		one := c.nodes[0]
		for range 2 {
			c.addNode()
		}
		for _, x := range c.nodes[1:] {
			x.start(c.groups)
		}
		one.host.SetPeers(c.ids())
		ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
		defer cancel()
		start = time.Now()
		var all sync.WaitGroup
		slots := make(chan struct{}, 32)
		for _, g := range c.groups {
			all.Go(func() {
				slots <- struct{}{}
				defer func() { <-slots }()
				grp := one.host.Group(g)
				for _, x := range c.nodes[1:] {
					for grp.AddLearner(ctx, x.id) != nil && ctx.Err() == nil {
						time.Sleep(time.Millisecond)
					}
					if err := grp.Promote(ctx, x.id); err != nil {
						t.Errorf("promote %s in group %s: %v", x.id, g, err)
					}
				}
			})
		}
		all.Wait()
		t.Logf("257 groups from one to three voters in %v", time.Since(start))
		c.writable()
		one.stop()
		t.Logf("without the first: all writable after %v", c.writable())
		for _, g := range c.groups[:10] {
			wait.Until(t, "a leader serves reads", func() bool { // leadership moves for balance
				v, err := c.leader(g).get(g, "w", time.Second)
				if err == nil && v != "1" {
					t.Errorf("group %s: read %q", g, v)
				}
				return err == nil
			})
		}
	})
}

// What a change of members refuses, and that repeating one changes nothing.
func TestMembershipRules(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, nil)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		l := c.leader(0)
		g := l.host.Group(0)
		var follower *testNode
		for _, x := range c.nodes {
			if x != l {
				follower = x
			}
		}
		if err := follower.host.Group(0).AddLearner(ctx, 99); !errors.Is(err, eggs.NotLeader) {
			t.Errorf("a follower adds a learner: %v", err)
		} else if e := (*eggs.Error)(nil); !errors.As(err, &e) || e.Node != l.id {
			t.Errorf("a follower names %v as leader, want %v", e.Node, l.id)
		}
		if err := g.Promote(ctx, 99); !errors.Is(err, eggs.Conflict) {
			t.Errorf("promoting a non-member: %v", err)
		}
		if err := g.Promote(ctx, follower.id); err != nil {
			t.Errorf("promoting a voter: %v", err)
		}
		if err := g.Remove(ctx, 99); err != nil {
			t.Errorf("removing a non-member: %v", err)
		}
		if err := g.Remove(ctx, l.id); !errors.Is(err, eggs.NotLeader) {
			t.Errorf("a leader that leaves: %v", err)
		}
		n := c.leader(0)
		if n == l {
			t.Fatal("the leader that leaves still leads")
		}
		require.NoError(t, n.host.Group(0).Remove(ctx, l.id))
		require.NoError(t, l.host.Drop(0))
		if s := n.host.Group(0).Status(); len(s.Voters) != 2 || s.State != "leader" {
			t.Errorf("status %v", s)
		}
		// It comes back as an empty learner, and is a voter again.
		_, err := l.host.Add(0, kvMachine{&l.held})
		require.NoError(t, err)
		require.NoError(t, n.host.Group(0).AddLearner(ctx, l.id))
		require.NoError(t, n.host.Group(0).Promote(ctx, l.id))
		wait.Until(t, "equal state", func() bool {
			return l.host.Group(0).Hash() == n.host.Group(0).Hash()
		})
	})
}

// A replica whose entries are gone from the leader's log gets the state as a
// snapshot over the transport, and afterwards follows as any other.
func TestSnapshotReachesAnEmptyNode(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 4, func(cfg *Config) {
			cfg.Truncate = TruncateLimits{Limit: 256 << 10, Tail: 32 << 10}
		})
		late := c.addNode()
		var all sync.WaitGroup
		value := make([]byte, 4000)
		for i := range value {
			value[i] = 'a' + byte(i%26)
		}
		for _, g := range c.groups {
			for w := range 4 {
				all.Go(func() {
					for i := range 100 {
						if err := c.put(g, fmt.Sprintf("%d.%d=%s", w, i, value), 5*time.Second); err != nil {
							t.Error(err)
						}
					}
				})
			}
		}
		all.Wait()
		wait.Until(t, "truncated logs", func() bool {
			for _, g := range c.groups {
				for _, x := range c.up() {
					if first, _ := x.host.Group(g).replica.log.FirstIndex(); first < 10 {
						return false
					}
				}
			}
			return true
		})
		late.start(c.groups)
		for _, x := range c.nodes {
			x.host.SetPeers(c.ids())
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		for _, g := range c.groups {
			l := c.leader(g).host.Group(g)
			require.NoError(t, l.AddLearner(ctx, late.id))
			require.NoError(t, l.Promote(ctx, late.id))
			require.NoError(t, c.put(g, "last=1", 5*time.Second))
		}
		c.sameState()
		if n := late.host.Stats().SnapshotsIn; n < uint64(len(c.groups)) {
			t.Errorf("%d snapshots came", n)
		}
	})
}

// sameState waits until all replicas of each group have the same state.
func (c *testCluster) sameState() {
	c.tb.Helper()
	for _, g := range c.groups {
		wait.NoError(c.tb, fmt.Sprintf("equal replicas of group %s", g), func() error {
			if err := c.put(g, "same=1", wait.Limit); err != nil { // a write tells followers what is committed
				return err
			}
			hashes := map[uint32]bool{}
			var states []any
			for _, x := range c.up() {
				if grp := x.host.Group(g); grp != nil {
					hashes[grp.Hash()] = true
					states = append(states, grp.Status())
				}
			}
			if len(hashes) != 1 {
				return fmt.Errorf("they differ: %+v", states)
			}
			return nil
		})
	}
}

// A learner without a replica was promoted if the log was short, or if it had been a member earlier in the term. Two
// such voters left a group without a majority.
func TestPromoteNeedsReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, nil)
		leader := c.leader(0)
		g, former := leader.host.Group(0), c.nodes[int(leader.id)%len(c.nodes)]
		wait.Until(t, "the follower has the log", func() bool { return g.Lag(former.id) == 0 })
		require.NoError(t, errors.Join(g.Remove(t.Context(), former.id), former.host.Drop(0)))
		for _, node := range []eggs.NodeID{former.id, 99} {
			require.NoError(t, g.AddLearner(t.Context(), node))
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			err := g.Promote(ctx, node)
			cancel()
			if voters := g.Status().Voters; !errors.Is(err, eggs.Timeout) || len(voters) != 2 {
				t.Fatalf("Promote(%s) = %v with voters %v, want a timeout and two voters", node, err, voters)
			}
		}
	})
}

// A repeated removal reported success while the first one was not committed. The caller then dropped the replica of a
// node that the next leader still counted as a voter.
func TestRepeatedChangeWaitsForCommit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, func(cfg *Config) { cfg.Timers.Silent = wait.Limit })
		leader := c.leader(0)
		g, follower := leader.host.Group(0), c.nodes[int(leader.id)%len(c.nodes)]
		c.net.isolate(leader.id, true)
		defer c.net.isolate(leader.id, false)
		wait.Until(t, "the removal is in the leader's log", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			return g.Remove(ctx, follower.id) != nil && len(g.Status().Voters) == 2
		})
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := g.Remove(ctx, follower.id); err == nil {
			t.Error("Remove succeeded without a majority")
		}
	})
}

// A suspended replica acknowledges nothing, and catches up after it is resumed.
func TestSuspend(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 2, 1, nil)
		follower := c.nodes[int(c.leader(0).id)%len(c.nodes)]
		resume := follower.host.Group(0).Suspend()
		if err := c.put(0, "k=1", 100*time.Millisecond); err == nil {
			t.Error("an entry was committed with the acknowledgement of a suspended replica")
		}
		resume()
		if err := c.put(0, "k=2", wait.Limit); err != nil {
			t.Error(err)
		}
	})
}
