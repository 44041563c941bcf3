package raftshard

import (
	"context"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// holdLock has a take a write lock, and returns a function that reports whether it is still in b's way.
func holdLock(a, b *registeredClient) (held func() bool) {
	a.create(eggs.Other, &wire.Register{})
	a.lock(eggs.Other, flock("f", true))
	return func() bool { return b.testLock(flock("f", true)).GetTestLock().GetConflict() != nil }
}

// TestEvictionAfterSilence: a client keeps its lock while it sends heartbeats and for 30 s after the last one. Then it
// loses it to whoever asks, or after an hour.
func TestEvictionAfterSilence(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		held := holdLock(a, b)
		a.stayAlive(time.Minute)
		time.Sleep(wire.RegistrationOverdue - time.Millisecond)
		if !held() {
			t.Fatal("evicted early")
		}
		time.Sleep(time.Minute)
		b.link(eggs.Other, &wire.LinkFile{Name: "f", IfAbsent: true}) // it is in nobody's way
		if g := x.list(&wire.ListRegistrations{}).Registrations[0]; g.SilentSeconds < 89 || len(g.Locks) != 1 {
			t.Fatal(g)
		}
		if st := a.heartbeat(); st == nil || st.Evicting || !held() {
			t.Fatal("a client that has returned is evicted", st)
		}
		time.Sleep(wire.RegistrationOverdue + 2*time.Second)
		b.create(eggs.Other, &wire.Register{})
		if c := b.lock(eggs.Other, flock("f", true)); c != nil || a.heartbeat() != nil {
			t.Fatal("not evicted", c)
		}
		time.Sleep(time.Hour - time.Minute)
		x.wantRegistered(b.client)
		time.Sleep(2 * time.Minute)
		x.wantRegistered()
	})
}

// TestEvictionAfterRecall: heartbeats don't save a client that leaves a recall unanswered, and don't confirm it.
func TestEvictionAfterRecall(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		a.delegated()
		b.link(eggs.Locked, &wire.LinkFile{Name: "n", IfAbsent: true})
		a.update(eggs.Other, &wire.Register{Delegation: wire.Register_RETURN})
		a.stayAlive(time.Minute)
		time.Sleep(time.Second / 2) // a tick that read the state before WANT would take the next recall for answered
		again := a.update(eggs.Other, &wire.Register{Delegation: wire.Register_WANT})
		if st := a.heartbeat(); st.Recall != 0 || !again.Delegated {
			t.Fatal("the answer has not ended the recall", st)
		}
		for range 6 {
			b.link(eggs.Locked, &wire.LinkFile{Name: "n", IfAbsent: true})
			if st := a.heartbeat(); st.Recall != recallDelegation {
				t.Fatal(st)
			}
			time.Sleep(5500 * time.Millisecond)
		}
		b.link(eggs.Other, &wire.LinkFile{Name: "n", IfAbsent: true})
	})
}

// TestOutageEvictsNobody: time without a majority does not count, and a new leader counts from its election.
func TestOutageEvictsNobody(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		held := holdLock(a, b)
		time.Sleep(10 * time.Second)
		x.setMajority(false)
		time.Sleep(2 * time.Minute)
		q := &wire.Heartbeat{Client: b.client, Shards: []uint32{uint32(x.s.id)}}
		if reply := Heartbeat(context.Background(), q, func(eggs.ShardID) *Shard { return x.s }); len(reply.Shards) > 0 {
			t.Fatal("a heartbeat is answered without a majority")
		}
		x.setMajority(true)
		time.Sleep(15 * time.Second)
		if !held() {
			t.Fatal("evicted after the outage")
		}
		x.elect()
		time.Sleep(wire.RegistrationOverdue)
		if !held() {
			t.Fatal("evicted after the election")
		}
		time.Sleep(3 * time.Second)
		if held() {
			t.Fatal("the new leader does not evict")
		}
	})
}

// TestHeartbeatAgainstEviction: once an eviction may be in the log, no heartbeat confirms the registration, not even one
// that reads the state before the eviction and answers long after it.
func TestHeartbeatAgainstEviction(t *testing.T) {
	inBubble(t, func(x *registeredShard, a, b *registeredClient) {
		holdLock(a, b)
		time.Sleep(40*time.Second + time.Second/2)
		x.setMajority(false)
		err := x.s.prepareLockTest(context.Background(), &wire.TestLock{Dir: x.dir, Locks: flock("f", true)}, scope{})
		if eggs.KindOf(err) != eggs.Unavailable {
			t.Fatal(err)
		}
		x.setMajority(true)
		x.afterRead = func() { time.Sleep(5 * time.Second) } // the leader repeats the eviction, and forgets it
		if st := a.heartbeat(); !st.GetEvicting() {
			t.Fatal("confirmed", st)
		}
		x.wantRegistered()
	})
}
