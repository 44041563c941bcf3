package raftgroup

import (
	"testing"
	"time"

	"eggsfs/internal/testing/wait"
)

// TestFlaps: a node that falls silent repeatedly is taken over within a second more each time, and waits
// longer and longer for its leaderships; after some quiet minutes its failures are forgotten.
func TestFlaps(t *testing.T) {
	var f flaps
	now := int64(time.Hour)
	for i, want := range []struct{ hesitate, distrust time.Duration }{
		{0, 0},
		{250 * time.Millisecond, 5 * time.Second},
		{500 * time.Millisecond, 10 * time.Second},
		{time.Second, 20 * time.Second},
		{time.Second, 40 * time.Second},
		{time.Second, time.Minute},
		{time.Second, time.Minute},
	} {
		if got := f.takeoverDelay(now); got != want.hesitate {
			t.Errorf("time %d: taken over after %v, want %v", i+1, got, want.hesitate)
		}
		f.record(now)
		if got := f.trustDelay(); got != want.distrust {
			t.Errorf("time %d: trusted after %v, want %v", i+1, got, want.distrust)
		}
		now += int64(30 * time.Second)
	}
	now += int64(3 * time.Minute)
	if got := f.takeoverDelay(now); got != 0 {
		t.Errorf("after quiet minutes: %v", got)
	}
	f.record(now)
	if got := f.trustDelay(); got != 0 {
		t.Errorf("after quiet minutes: %v", got)
	}
}

// TestFlappingNodeLeadsNothing: a node that was cut off once gets its share back after Timers.Stabilize; the
// second time in a row it does not, so that a third time stops no group.
func TestFlappingNodeLeadsNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 12, func(cfg *Config) { cfg.Timers.Stabilize = 300 * time.Millisecond })
		balanced := c.leading(4, 4, 4)
		wait.Until(t, "leaderships are balanced", balanced)
		cut := func() {
			c.net.isolate(1, true)
			wait.Until(t, "the others have taken over", func() bool {
				s := c.nodes[1].led() + c.nodes[2].led()
				return s == 12
			})
			c.net.isolate(1, false)
		}
		cut()
		wait.Until(t, "it has its share back", balanced)
		time.Sleep(moveAgain) // what keeps them where they are for this long is not what is tested
		cut()
		for end := time.Now().Add(2 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			if n := c.nodes[1].led() + c.nodes[2].led(); n < 12 {
				t.Fatalf("the others lead %d of 12: it was trusted again at once", n)
			}
		}
		c.writable()
	})
}

// led counts the groups that a node leads.
func (x *testNode) led() (n int) {
	for _, g := range x.host.Groups() {
		if g.Leads() {
			n++
		}
	}
	return n
}
