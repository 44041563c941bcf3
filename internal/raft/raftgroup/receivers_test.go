package raftgroup

import (
	"testing"
	"time"

	"eggsfs/internal/testing/require"
)

// The receiver of a snapshot needs the log from where it is, which moves on, until it has caught up.
func TestNeededLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 1, 1, nil)
		h := c.nodes[0].host
		g := h.Group(0)
		for range promoteLag + 20 {
			require.NoError(t, c.put(0, "k=v", time.Minute))
		}
		term, now := g.raft.CurrentTerm(), h.now()
		is := func(want uint64) {
			t.Helper()
			if got := g.neededFrom(now); got != want {
				t.Fatalf("needed from %d on, want %d", got, want)
			}
		}
		is(0)
		g.keepLogFor(2, term, 3)
		sent := g.keepLogFor(2, term, 5) // the one before was for nothing
		g.keepLogFor(3, term-1, 4)       // of another leadership
		is(5)
		now += int64(time.Hour) // it is large
		is(5)
		sent(true)
		now = h.now()
		is(5)
		g.noteMatch(2, term, 10)
		is(10)
		g.noteMatch(2, term, g.raft.LastIndex())
		is(0)
		g.keepLogFor(2, term, 5)(true)
		is(5)
		now = h.now() + int64(2*reconnect) // it has gone
		is(0)
		now = h.now()
		g.keepLogFor(2, term, 5)(false) // it could not load it
		is(0)
	})
}

// The leadership stays until the receiver of a large snapshot has caught up, or is given up.
func TestLargeReceiverHoldsLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 1, 1, nil)
		h := c.nodes[0].host
		g := h.Group(0)
		for range promoteLag + 20 {
			require.NoError(t, c.put(0, "k=v", time.Minute))
		}
		term := g.raft.CurrentTerm()
		holds := func(when string, after time.Duration, want bool) {
			t.Helper()
			if got := g.hasLargeReceiver(h.now() + int64(after)); got != want {
				t.Errorf("%s: %v, want %v", when, got, want)
			}
		}
		sent := g.keepLogFor(2, term, 5)
		holds("a small snapshot", 0, false)
		g.markLarge(2)
		holds("in transit", time.Hour, true)
		sent(true)
		holds("catching up", 0, true)
		holds("without progress", 2*reconnect, false)
		g.noteMatch(2, term, g.raft.LastIndex())
		holds("caught up", 0, false)
	})
}
