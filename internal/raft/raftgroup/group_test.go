package raftgroup

import (
	"context"
	"errors"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/wait"
)

// Starting is what a user waits for: all groups of three nodes writable well
// within a second, and their leaders spread evenly from the beginning.
func TestAllGroupsStartSoonAndSpread(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 3, eggs.Groups, nil)
		c.startAll()
		c.begin()
		t.Logf("first start: all writable after %v", c.writable())
		for _, x := range c.nodes {
			x.stop()
		}
		start := time.Now()
		c.startAll()
		opened := time.Since(start)
		c.writable()
		t.Logf("restart: open after %v, all writable after %v", opened, time.Since(start))
		wait.Until(t, "even leaders", c.leading(86, 86, 85))
	})
}

// Why: a proposal waits while others are under way, and they may never come back. One whose caller
// gave up while it waited was never in a log, and must not get into one later.
func TestWaitingProposalIsWithdrawn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 3, nil)
		const g = eggs.GroupID(1)
		old := c.leader(g)
		c.net.isolate(old.id, true)
		first := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
			defer cancel()
			_, err := old.host.Group(g).Propose(ctx, []byte("k=first"))
			first <- err
		}()
		wait.Until(t, "the first is under way", func() bool {
			return old.host.Group(g).unanswered.Load() == 1
		})
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		if _, err := old.host.Group(g).Propose(ctx, []byte("k=second")); !errors.Is(err, eggs.Timeout) {
			t.Errorf("the second ended with %v, though it was never sent", err)
		}
		if err := <-first; !errors.Is(err, eggs.Indeterminate) {
			t.Errorf("the first ended with %v, though nobody can know", err)
		}
		c.net.isolate(old.id, false)
		c.writable()
		wait.Until(t, "the second never happened", func() bool {
			v, err := c.leader(g).get(g, "k", time.Second)
			return err == nil && v != "second"
		})
	})
}
