package raftgroup

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/progress"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// undisturbed runs f for all groups at once. Meanwhile the nodes must stay in contact, and no term may end.
func (c *testCluster) undisturbed(f func(*Group) error) {
	var all sync.WaitGroup
	for _, id := range c.groups {
		g := c.leader(id).host.Group(id)
		all.Go(func() {
			term := g.raft.CurrentTerm()
			if err := f(g); err != nil || g.raft.CurrentTerm() != term {
				c.t.Errorf("group %s: term %d, then %d: %v", id, term, g.raft.CurrentTerm(), err)
			}
		})
	}
	done := make(chan struct{})
	go func() { all.Wait(); close(done) }()
	for {
		select {
		case <-done:
			return
		case <-time.After(100 * time.Millisecond):
		}
		for _, x := range c.up() {
			for _, y := range c.up() {
				if !x.host.monitor.inContact(y.id) && !c.t.Failed() {
					c.t.Errorf("node %s has lost contact to %s", x.id, y.id)
				}
			}
		}
	}
}

// TestJoinOverSlowLink: the appends of a catch-up timed out in the connection's queue and were sent again, and the
// pings behind them made the nodes lose contact. The log is as large as that of 100,000 small files.
func TestJoinOverSlowLink(t *testing.T) {
	needs.Time(t)
	const groups, entries, size, rate = 32, 16, 100_000, 20e6 / 8
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 1, groups, nil)
		for i := range groups * entries {
			require.NoError(t, c.put(eggs.GroupID(i%groups), fmt.Sprint(i, "=", strings.Repeat("x", size)), time.Minute))
		}
		joiner := c.addNode()
		joiner.start(c.groups)
		c.nodes[0].host.SetPeers(c.ids())
		time.Sleep(time.Second)
		c.net.memory.SetRate(ipOf(joiner.id), rate)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		c.undisturbed(func(g *Group) error {
			if err := g.AddLearner(ctx, joiner.id); err != nil {
				return err
			}
			if err := g.Promote(ctx, joiner.id); err != nil {
				return err
			}
			view, err := g.Read(ctx) // it needs the joiner's answer, beside the catch-up of other groups
			if err == nil {
				view.Close()
			}
			return err
		})
		if sent := c.net.memory.Traffic(ipOf(joiner.id)).StreamBytes; sent > groups*entries*size*11/10 {
			t.Errorf("%d bytes were sent for a log of %d", sent, groups*entries*size)
		}
	})
}

// TestCommitsOverSlowLinks: a frame that took more than a second made a leader lose its majority, and proposals timed
// out while their entries were on their way.
func TestCommitsOverSlowLinks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 6, nil)
		time.Sleep(10 * time.Second) // leaderships are balanced
		for _, x := range c.nodes {
			c.net.memory.SetRate(ipOf(x.id), 200_000)
		}
		c.undisturbed(func(g *Group) error {
			ctx, cancel := progress.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, err := g.Propose(ctx, []byte("k="+strings.Repeat("x", 1<<20)))
			return err
		})
	})
}

// TestSnapshotOverSlowLink: each write of a snapshot had to end within stallTime, however steadily its bytes moved.
func TestSnapshotOverSlowLink(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 2, 1, nil)
		value := make([]byte, 3<<19)
		random := seed.Content(t, 0)
		for i := range value {
			value[i] = byte(random.Uint32())
		}
		require.NoError(t, c.put(0, "k="+string(value), time.Minute))
		time.Sleep(10 * time.Second) // leaderships are balanced
		leader := c.leader(0)
		c.net.memory.SetRate(ipOf(leader.id), 20_000)
		h, g := leader.host, leader.host.Group(0)
		_, state, err := g.replica.state.Open("live")
		require.NoError(t, err)
		defer state.Close()
		a := &raft.InstallSnapshotRequest{Term: g.raft.CurrentTerm(), SnapshotVersion: raft.SnapshotVersionMax}
		var x raft.InstallSnapshotResponse
		if err := h.sendSnapshot(g, h.peer(3-leader.id), a, &x, state); err != nil || !x.Success {
			t.Errorf("installed: %v, %v", x.Success, err)
		}
	})
}
