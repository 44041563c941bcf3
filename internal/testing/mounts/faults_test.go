package mounts

import (
	"context"
	"sync/atomic"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

const (
	longestStall = 12 * time.Second // after which no mount is overdue
	overdueAfter = 25 * time.Second // of a partition: the last heartbeat may be 5 s older
	cutTime      = 70 * time.Second // much longer than maxWait
	freezeTime   = 45 * time.Second
	recoveryTime = 10 * time.Second // for a mount to connect again and send a heartbeat
)

// fault is what goes wrong in a round. inject holds scenario.mu, and repairs the fault before it returns.
type fault struct {
	name   string
	dooms  bool // the mount loses its registrations
	inject func(*scenario, *machine)
}

var (
	noFault   = &fault{"nothing", false, func(*scenario, *machine) {}}
	stall     = &fault{"a stall", false, (*scenario).stall}
	cutOff    = &fault{"a long partition", true, (*scenario).cutOff}
	failovers = &fault{"failovers", false, func(s *scenario, _ *machine) { s.cluster.failOver() }}
	faults    = []*fault{
		noFault, noFault, stall, stall, cutOff, cutOff, cutOff,
		{"SIGKILL", true, (*scenario).kill},
		failovers,
		{"a frozen cluster", false, (*scenario).freeze},
	}
)

// chooseFault chooses the round's fault, and returns the mount that it will hit.
func (s *scenario) chooseFault() *machine {
	victim := oneOf(s.rng, s.machines...)
	s.fault = oneOf(s.rng, s.faults...)
	victim.doomed = s.fault.dooms
	return victim
}

// startFault injects the round's fault before, during or after one of a mount's next requests. mu is held.
func (s *scenario) startFault(victim *machine) {
	var left atomic.Int64
	left.Store(1 + s.rng.Int64N(oneOf[int64](s.rng, 8, 30)))
	due := make(chan struct{})
	count := func() {
		if left.Add(-1) == 0 {
			close(due)
		}
	}
	victim.onRequest.Store(&count)
	delay := time.Duration(s.rng.Int64N(int64(oneOf(s.rng, time.Millisecond, 4*time.Millisecond, time.Second))))
	s.faulting = true
	go func() {
		select {
		case <-due:
		case <-time.After(3 * time.Second):
		}
		time.Sleep(delay)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.err == nil {
			s.logf("%s: FAULT: %s", victim.host, s.fault.name)
			s.fault.inject(s, victim)
		}
		s.faulting = false
	}()
}

// disconnect cuts a mount off. Its requests either arrive when that ends, or at once and only their answers are late.
func (s *scenario) disconnect(m *machine, requestsToo bool) {
	m.cutSince = time.Now()
	s.cut(m.host, requestsToo, true)
}

// cut sets the paths from a host to the other nodes, and back.
func (s *scenario) cut(host string, out, in bool) {
	for _, node := range s.cluster.hosts() {
		if node != host {
			s.net.Set(host, node, memnet.Path{Cut: out})
			s.net.Set(node, host, memnet.Path{Cut: in})
		}
	}
}

// reconnect ends a partition, in some cases by a reset of the connections, which loses what is under way.
func (s *scenario) reconnect(m *machine) {
	if s.chance(3) {
		s.logf("%s: its connections are reset", m.host)
		s.net.Down(m.host)
	}
	s.logf("%s: the partition ends", m.host)
	s.cut(m.host, false, false)
	m.cutSince = time.Time{}
	s.sleep(recoveryTime)
}

// sleepOrElect sleeps, in some cases with a failover in the meantime.
func (s *scenario) sleepOrElect(d time.Duration) {
	first := time.Duration(s.rng.Int64N(int64(d)))
	if s.sleep(first); s.chance(3) {
		s.cluster.elect()
	}
	s.sleep(d - first)
}

// stall outlasts a mount's leases, but not its registrations.
func (s *scenario) stall(m *machine) {
	s.disconnect(m, !s.chance(3))
	s.sleepOrElect(oneOf(s.rng, 500*time.Millisecond, 3*time.Second, longestStall))
	s.reconnect(m)
}

// cutOff outlasts a mount's registrations.
func (s *scenario) cutOff(m *machine) {
	s.disconnect(m, !s.chance(4))
	s.sleepOrElect(overdueAfter)
	m.overdue = true
	s.sleep(cutTime - overdueAfter)
	s.reconnect(m)
}

// kill ends a mount as SIGKILL of its machine does. Closing a client sends requests, so it is disconnected first.
func (s *scenario) kill(m *machine) {
	s.disconnect(m, true)
	m.cutSince, m.overdue = time.Time{}, true // its calls must end
	s.net.Down(m.host)
	m.fs.Close()
	s.stopping.Go(func() { _ = m.client.Close() })
}

// freeze stops the cluster for longer than a client may be silent. That must cost no client anything.
func (s *scenario) freeze(*machine) {
	thaw := s.cluster.Freeze()
	s.frozen = true
	for _, m := range s.machines {
		s.disconnect(m, true)
	}
	s.sleep(freezeTime)
	s.logf("the cluster is back")
	thaw()
	s.frozen = false
	for _, i := range s.rng.Perm(len(s.machines)) { // the first one finds the others silent
		m := s.machines[i]
		s.cut(m.host, false, false)
		m.cutSince = time.Time{}
		s.sleep(time.Second)
	}
	s.sleep(recoveryTime)
}

// dropEndedLinks corrects the counts of files whose links were removed by a client that has failed since, as the
// collector does.
func dropEndedLinks(ctx context.Context, shards []eggs.ShardID, c *client.Client) error {
	for _, id := range shards {
		ans, err := c.Query(ctx, &wire.ShardQuery{
			Shard: uint32(id), Query: &wire.ShardQuery_ListTransient{ListTransient: &wire.ListTransient{Due: true}},
		})
		if err != nil {
			return err
		}
		for _, l := range ans.GetListTransient().GetEndedLinks() {
			drop := &wire.Verb{Verb: &wire.Verb_DropLink{DropLink: &wire.DropLink{Stub: l.Stub, Anchor: l.Anchor}}}
			reply, err := c.Shard(ctx, eggs.InodeID(l.Stub).Shard(), drop)
			if err != nil {
				return err
			}
			size := reply.Results[0].GetStub().GetSize()
			forget := &wire.Verb{Verb: &wire.Verb_ForgetLink{ForgetLink: &wire.ForgetLink{Stub: l.Stub, Size: size}}}
			if _, err := c.Shard(ctx, id, forget); err != nil {
				return err
			}
		}
	}
	return nil
}

// shardsOf returns the shards that are in use.
func shardsOf(cluster *memcluster.World) (list []eggs.ShardID) {
	groups := cluster.Groups()
	for i := range eggs.Shards {
		if _, used := groups[eggs.ShardID(i).Group()]; used {
			list = append(list, eggs.ShardID(i))
		}
	}
	return list
}
