package raftshard

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/wire"
)

const (
	// livenessTimeout bounds the read for a heartbeat or for a counted second. One shard without a majority delays the
	// answer about the others by that much, which must stay well below wire.HeartbeatInterval.
	livenessTimeout = 2 * time.Second
	// evictPerEntry is how many registrations one entry evicts. Each may have wire.MaxRegisteredNames to delete.
	evictPerEntry = 16
)

// countSeconds counts the seconds in which this leader has a majority, until ctx ends. A shard without registrations
// costs nothing.
func (s *Shard) countSeconds(ctx context.Context) {
	view := s.group.Local()
	some := hasPrefix(view, []byte{tableRegistration})
	view.Close()
	for {
		if !some {
			select {
			case <-s.machine.registered:
			case <-ctx.Done():
				return
			}
		}
		if !backoff.Sleep(ctx, time.Second) {
			s.machine.noteRegistration() // in case this took the signal from the next leadership
			return
		}
		some = s.countSecond(ctx)
	}
}

// countSecond counts one second if a majority confirms this leader, and evicts what is due. It reports whether there
// may be registrations.
func (s *Shard) countSecond(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	t, err := s.leaseTable(ctx)
	if err != nil {
		return true
	}
	view, err := s.group.Read(ctx)
	if err != nil {
		return true
	}
	due, some := t.liveness.tick(view)
	view.Close()
	if err := s.evict(ctx, t, due); err != nil {
		s.logger.Debug("overdue registrations are not evicted yet", "shard", s.id, "error", err)
	}
	return some
}

// evict ends registrations that are no longer confirmed. After an error the next counted second tries again.
func (s *Shard) evict(ctx context.Context, t *leaseTable, all []*registration) error {
	for some := range slices.Chunk(all, evictPerEntry) {
		e := &wire.ShardEntry{
			Clock: int64(s.clock()), Version: s.version(), Request: &wire.ShardRequest{Shard: uint32(s.id)},
			Term: t.term,
		}
		for _, g := range some {
			e.Evict = append(e.Evict, g.id())
		}
		res, err := s.group.Propose(ctx, encode(e))
		if undone, ok := res.(error); ok {
			err = undone
		}
		if err != nil {
			return err
		}
		for _, g := range some {
			p := g.process()
			s.logger.Warn("evicted a client that does not respond", "client", fmt.Sprintf("%016x", g.client),
				"host", p.GetHost(), "pid", p.GetPid(), "mount_point", string(p.GetMountPoint()), "directory", g.dir)
			if s.evicted != nil {
				s.evicted(g.client, p)
			}
		}
	}
	return nil
}

// logEvictions logs what an operator's request has evicted.
func (s *Shard) logEvictions(req *wire.ShardRequest, reply *wire.ShardReply) {
	for i, r := range reply.Results {
		if n := r.GetEvicted().GetRegistrations(); n > 0 && i < len(req.Verbs) {
			s.logger.Warn("evicted a client at an operator's request",
				"client", fmt.Sprintf("%016x", req.Verbs[i].GetEvict().GetClient()), "shard", s.id, "registrations", n)
		}
	}
}

// evictObstacles evicts those of the obstacles that are overdue, and returns the others.
func (s *Shard) evictObstacles(ctx context.Context, t *leaseTable, in scope, find func(*obstacles)) (
	[]obstacle, error,
) {
	view := s.group.Local()
	found := &obstacles{r: view}
	find(found)
	var overdue []*registration
	left := slices.DeleteFunc(found.all, func(o obstacle) bool {
		if in.excludes(uint64(o.dir)) {
			return true
		}
		condemned := t.liveness.condemn(view, o.registration)
		if condemned {
			overdue = append(overdue, o.registration)
		}
		return condemned
	})
	view.Close()
	if err := s.evict(ctx, t, overdue); err != nil { // the request itself was not proposed
		if eggs.KindOf(err) == eggs.Indeterminate {
			err = &eggs.Error{Op: "raftshard.Evict", Kind: eggs.Unavailable, Err: err}
		}
		return left, err
	}
	return left, nil
}

// clearWay evicts the overdue registrations that would obstruct a request. It runs before the request is proposed,
// since a refusal such as Exist is final.
func (s *Shard) clearWay(ctx context.Context, t *leaseTable, req *wire.ShardRequest) error {
	if !t.liveness.anyOverdue.Load() {
		return nil
	}
	_, err := s.evictObstacles(ctx, t, s.scopeOf(req.Confinement), func(o *obstacles) { o.ofRequest(req) })
	return err
}

// recallObstacles recalls the registrations for which a request was refused with Locked. Its sender repeats it.
func (s *Shard) recallObstacles(ctx context.Context, t *leaseTable, req *wire.ShardRequest, reply *wire.ShardReply) {
	if eggs.Kind(reply.GetError().GetKind()) != eggs.Locked {
		return
	}
	// A failed eviction is repeated anyway.
	left, _ := s.evictObstacles(ctx, t, s.scopeOf(req.Confinement), func(o *obstacles) {
		o.refusedIn = eggs.InodeID(reply.Error.Inode)
		o.ofRequest(req)
	})
	s.recall(t, left)
}

func (s *Shard) recall(t *leaseTable, all []obstacle) {
	for _, o := range all {
		if o.recall == wire.RecallReason_RECALL_NONE {
			continue
		}
		t.liveness.noteRecall(o.registration, o.recall)
		s.sendRecall(o.registration, o.recall)
	}
}

func (s *Shard) sendRecall(g *registration, reason wire.RecallReason) {
	s.holders.Recall(g.client, &wire.Recall{Group: uint32(s.id), Registration: &wire.RegistrationState{
		Dir: uint64(g.dir), Number: g.rec.Number, Recall: reason,
	}})
}

// heartbeat notes that a client is alive, and returns its registrations.
func (s *Shard) heartbeat(ctx context.Context, client uint64, in scope) ([]*wire.RegistrationState, error) {
	t, err := s.leaseTable(ctx)
	if err != nil || in.registeredByOthers(client) {
		return nil, err
	}
	heard := t.liveness.hear(client)
	view, err := s.group.Read(ctx)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	return t.liveness.states(view, client, heard), nil
}

// Heartbeat answers a client for the shards that it names and that this node leads. shard returns one, or nil.
func Heartbeat(ctx context.Context, q *wire.Heartbeat, shard func(eggs.ShardID) *Shard) *wire.HeartbeatReply {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	var answers [eggs.Shards]struct {
		asked, read bool
		states      []*wire.RegistrationState
	}
	var all sync.WaitGroup
	for _, id := range q.GetShards() {
		if id >= eggs.Shards || answers[id].asked {
			continue
		}
		a := &answers[id]
		a.asked = true
		if s := shard(eggs.ShardID(id)); s != nil {
			all.Go(func() { // concurrent reads share their round trips
				s.failOnPanic(func() {
					states, err := s.heartbeat(ctx, q.Client, s.scopeOf(q.Confinement))
					a.states, a.read = states, err == nil
				})
			})
		}
	}
	all.Wait()
	out := &wire.HeartbeatReply{}
	for id, a := range answers {
		if a.read {
			out.Shards = append(out.Shards, uint32(id))
			out.Registrations = append(out.Registrations, a.states...)
		}
	}
	return out
}
