package sim

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/testing/seed"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// TestLockers: clients take turns at one lock, by delegation or through the shard, while messages are lost and delayed,
// leaders change, and clients stall or die. No two of them trust their lock at once (53), and in the end the directory
// can be removed and no registration is left. It runs apart from TestSeeds, whose leaders never last long enough to
// evict.
func TestLockers(t *testing.T) {
	seeds := slices.Collect(seed.Runs(t, 8))
	evictions, delegations := 0, 0
	for _, s := range seeds {
		synctest.Test(t, func(t *testing.T) {
			x := &lockTest{w: newWorld(Seed(s)), trusted: map[uint64]time.Duration{}}
			x.run()
			x.w.close()
			if len(x.w.faults) > 0 {
				t.Errorf("%s\nseed %d breaks the rules:\n%s", x.w.trace.end(*traceFlag), s, strings.Join(x.w.faults, "\n"))
			}
			evictions, delegations = evictions+x.evictions, delegations+x.delegations
		})
	}
	if !t.Failed() && len(seeds) >= 8 && (evictions == 0 || delegations == 0) {
		t.Errorf("%d evictions and %d delegations: this says little", evictions, delegations)
	}
}

type lockTest struct {
	w   *World
	dir eggs.InodeID

	mu                     sync.Mutex
	trusted                map[uint64]time.Duration // by client: until when it relies on the lock
	evictions, delegations int
}

func (x *lockTest) run() {
	w := x.w
	w.faultsOff.Store(true)
	c := w.client(1)
	defer c.Close()
	c.setUpCluster()
	made, err := c.Mkdir(w.ctx, eggs.Root, "d", client.CreateOptions{})
	if err != nil {
		w.fault(39, "mkdir: %v", err)
		return
	}
	x.dir = made.ID
	w.faultsOff.Store(false)

	ctx, stop := context.WithCancel(w.ctx)
	var lockers, nemesis sync.WaitGroup
	for name := uint64(2); name < 5; name++ {
		l := &locker{actor: w.client(name), x: x, client: name << 32}
		lockers.Go(func() {
			defer l.Close()
			for range 12 {
				l.turn()
			}
		})
	}
	nemesis.Go(func() { x.changeLeaders(ctx) })
	lockers.Wait()
	stop()
	nemesis.Wait()

	w.faultsOff.Store(true)
	backoff.Sleep(w.ctx, 2*quiesceTime) // late requests arrive, and what they leave becomes overdue
	if err := c.Rmdir(w.ctx, eggs.Root, "d"); err != nil && !w.over() {
		w.fault(51, "the directory can't be removed: %v", err)
	}
	w.inspect()
}

// changeLeaders deposes the directory's leader now and then. The old one may not notice for long, and the election may
// take longer than a client is trusted.
func (x *lockTest) changeLeaders(ctx context.Context) {
	s, g := x.w.seed, x.w.group(x.dir.Shard().Group())
	for n := uint64(0); backoff.Sleep(ctx, s.between(time.Second, 150*time.Second, 'N', n)); n++ {
		gap := s.between(time.Millisecond, time.Second, 'e', n)
		if s.one(4, 'E', n) {
			gap *= 60
		}
		g.mu.Lock()
		g.endLeadership(s.between(0, 40*time.Second, 'i', n), gap)
		g.mu.Unlock()
	}
}

// locker is a client that follows the protocol of registrations for one lock.
type locker struct {
	*actor
	x              *lockTest
	client, number uint64
	delegated      bool
	until          time.Duration // it trusts its registration
}

func (l *locker) registration() *wire.RegistrationId {
	return &wire.RegistrationId{Dir: uint64(l.x.dir), Client: l.client, Number: l.number}
}

func (l *locker) do(v *wire.Verb) (*wire.Result, bool) {
	reply, err := l.Shard(l.w.ctx, l.x.dir.Shard(), v)
	if l.checkError(fmt.Sprint(v), err); err != nil {
		return nil, false
	}
	return reply.Results[0], true
}

var wholeFile = &wire.NameLocks{Name: "lock", Ranges: []*wire.LockRange{{End: math.MaxUint64, Write: true}}}

// turn registers, tries to get the lock, holds it for a while, and unregisters or dies.
func (l *locker) turn() {
	backoff.Sleep(l.w.ctx, time.Duration(l.next()%uint64(40*time.Second)))
	l.number++
	sent := l.w.now()
	res, ok := l.do(&wire.Verb{Verb: &wire.Verb_Register{Register: &wire.Register{
		Id: l.registration(), Create: true, Delegation: wire.Register_WANT,
	}}})
	l.delegated, l.until = res.GetRegistered().GetDelegated(), sent+wire.RegistrationTrust
	if ok && l.acquire() {
		for n := l.to(4); n >= 0 && l.hold(); n-- {
			backoff.Sleep(l.w.ctx, time.Duration(l.next()%uint64(wire.HeartbeatInterval)))
			if l.to(5) == 0 { // it stalls
				backoff.Sleep(l.w.ctx, 20*time.Second+time.Duration(l.next()%uint64(30*time.Second)))
			}
			if !l.heartbeat() {
				break
			}
		}
		l.x.mu.Lock()
		delete(l.x.trusted, l.client)
		l.x.mu.Unlock()
	}
	if l.to(8) == 0 {
		l.client++
		return
	}
	l.do(&wire.Verb{Verb: &wire.Verb_Unregister{Unregister: &wire.Unregister{Id: l.registration()}}})
}

func (l *locker) acquire() bool {
	if l.delegated {
		l.x.mu.Lock()
		defer l.x.mu.Unlock()
		l.x.delegations++
		return true
	}
	for range 30 {
		res, ok := l.do(&wire.Verb{Verb: &wire.Verb_SetLocks{
			SetLocks: &wire.SetLocks{Id: l.registration(), Locks: wholeFile},
		}})
		if !ok || res.GetLocksSet().GetConflict() == nil {
			return ok
		}
		if !backoff.Sleep(l.w.ctx, 2*time.Second) || !l.heartbeat() {
			break
		}
	}
	return false
}

// hold relies on the lock for as long as the registration is trusted. It reports whether the run goes on.
func (l *locker) hold() bool {
	l.x.mu.Lock()
	defer l.x.mu.Unlock()
	now := l.w.now()
	for other, until := range l.x.trusted {
		if other != l.client && now < min(until, l.until) {
			l.w.fault(53, "clients %x and %x hold the lock, until %v and %v", other, l.client, until, l.until)
		}
	}
	l.x.trusted[l.client] = l.until
	return !l.w.over()
}

// heartbeat renews the trust or answers a recall. It reports false once the registration is known to be gone.
func (l *locker) heartbeat() bool {
	w, sent := l.w, l.w.now()
	q := &wire.Heartbeat{Client: l.client, Shards: []uint32{uint32(l.x.dir.Shard())}}
	name := w.seed.of(l.client, 'h', uint64(sent))
	reply, err := deliver(w.ctx, w, name, func() (*wire.HeartbeatReply, error) {
		r, err := w.group(l.x.dir.Shard().Group()).receiver(name)
		if err != nil {
			return nil, err
		}
		began := w.now()
		reply := raftshard.Heartbeat(context.Background(), q, func(eggs.ShardID) *raftshard.Shard { return r.shard })
		w.trace.add(name, event{at: began, took: w.now() - began, from: l.id, to: "a node", what: q, answer: reply})
		return reply, nil
	})
	if err != nil || len(reply.Shards) == 0 {
		return true
	}
	if len(reply.Registrations) == 0 || reply.Registrations[0].Evicting {
		l.x.mu.Lock()
		defer l.x.mu.Unlock()
		l.x.evictions++
		return false
	}
	if reply.Registrations[0].Recall == wire.RecallReason_RECALL_NONE {
		l.until = sent + wire.RegistrationTrust
	} else if l.delegated && l.to(4) > 0 {
		_, ok := l.do(&wire.Verb{Verb: &wire.Verb_Register{Register: &wire.Register{
			Id: l.registration(), Delegation: wire.Register_RETURN, Locks: []*wire.NameLocks{wholeFile},
		}}})
		l.delegated = !ok
	}
	return true
}
