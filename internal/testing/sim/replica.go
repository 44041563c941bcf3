package sim

import (
	"context"
	"hash/crc64"
	"runtime/debug"
	"time"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/raft/statestore"
	"eggsfs/raftshard"
)

// replica is one node's part of a group: the real machine and the real server, on keys in memory. It is what raftshard
// and cdc take as their Group.
type replica struct {
	g       *group
	node    *node
	machine statestore.Machine
	shard   *raftshard.Shard // of a shard
	cdc     *cdc.CDC         // of the coordinator
	onLead  func(context.Context)

	store   *store
	applied int // entries
	saved   struct {
		list    keys
		applied int
	}
	leadership *leadership // nil: it believes that it does not lead
	dead       bool
}

// Propose implements raftshard.Group and cdc.Group.
func (r *replica) Propose(ctx context.Context, data []byte) (any, error) {
	g := r.g
	// Many changes may have waited for the same holder of leases. They go on one after another.
	arrived, _ := ctx.Value(arrival{}).(time.Duration)
	turn := g.w.seed.of('q', uint64(g.id), crc64.Checksum(data, table), uint64(g.w.now()), uint64(arrived))
	if !g.turns.await(ctx, turn) {
		return nil, eggs.E("sim.Propose", eggs.Unavailable, "the caller gave up")
	}
	g.mu.Lock()
	o := r.leadership
	if o == nil {
		g.mu.Unlock()
		return nil, eggs.E("sim.Propose", eggs.NotLeader, "")
	}
	name := g.nextEvent()
	p := &proposal{data: data, by: o, done: make(chan struct{})}
	switch {
	case g.leader != o:
		o.lost = append(o.lost, p)
	case g.w.faultsOn() && g.w.seed.one(300, name, 1):
		g.mu.Unlock()
		return nil, eggs.E("sim.Propose", eggs.Unavailable, "no majority")
	default:
		at := time.Now().Add(g.w.commitTime(name))
		if !at.After(g.last) {
			at = g.last.Add(spread)
		}
		g.last = at
		g.inflight = append(g.inflight, p)
		time.AfterFunc(time.Until(at), func() { g.commit(p) })
	}
	g.mu.Unlock()
	select {
	case <-p.done:
		return p.result, p.err
	case <-ctx.Done():
		return nil, indeterminate("the caller gave up")
	}
}

// catchUp applies all committed entries. g.mu is held.
func (r *replica) catchUp() {
	if r.dead || r.leadership != nil && r.leadership != r.g.leader {
		return // a deposed leader receives nothing
	}
	for r.applied < len(r.g.log) && !r.g.w.over() {
		p := r.g.log[r.applied]
		r.applied++
		result := r.apply(p)
		if r.leadership != nil && p.by == r.leadership {
			p.end(result, nil)
		}
	}
	if r.g.w.seed.one(8, 's', uint64(r.g.id), uint64(r.applied), uint64(r.node.n)) {
		r.saved.list, r.saved.applied = r.store.view(), r.applied
	}
}

func (r *replica) apply(p *proposal) (result any) {
	defer func() {
		if x := recover(); x != nil {
			r.g.w.fault(0, "group %v: entry %d makes every replica panic: %v\n%s", r.g.id, r.applied, x, debug.Stack())
		}
	}()
	result = r.machine.Apply(r.store, statestore.Entry{
		Group: r.g.id, Index: uint64(r.applied), Term: p.by.term, Data: p.data,
	})
	if r.leadership != nil && r.shard != nil {
		r.checkTouched(p.data)
	}
	if j := r.g.w.snapshots.journal; j != nil && r.applied > r.g.journaled {
		r.g.journaled = r.applied
		j.add(r.g.id, r.store, p.at)
	}
	r.store.Keep()
	r.store.written = r.store.written[:0]
	return result
}

// resume lets requests that have waited go on one after another, since many may have waited for the same holder of
// leases.
func (g *group) resume(ctx context.Context) bool {
	now := g.w.now()
	arrived, is := ctx.Value(arrival{}).(time.Duration)
	return !is || arrived == now || g.turns.await(ctx, g.w.seed.of('w', uint64(g.id), uint64(now), uint64(arrived)))
}

// Read implements raftshard.Group and cdc.Group. Reads that begin at one instant take equally long: a client may ask
// the same twice then, and nothing tells which of the two is which.
func (r *replica) Read(ctx context.Context) (statestore.View, error) {
	g := r.g
	if !g.resume(ctx) {
		return nil, eggs.E("sim.Read", eggs.Unavailable, "the caller gave up")
	}
	name := g.w.seed.of('r', uint64(g.id), uint64(g.w.now()))
	g.mu.Lock()
	o := r.leadership
	open := o != nil && o.serving
	g.mu.Unlock()
	if o == nil {
		return nil, eggs.E("sim.Read", eggs.NotLeader, "")
	}
	if !open {
		select {
		case <-o.ready:
		case <-o.ctx.Done():
			return nil, eggs.E("sim.Read", eggs.NotLeader, "")
		case <-ctx.Done():
			return nil, eggs.E("sim.Read", eggs.Unavailable, "the caller gave up")
		}
	}
	if !backoff.Sleep(ctx, g.w.seed.between(20*time.Microsecond, 600*time.Microsecond, name, 1)) {
		return nil, eggs.E("sim.Read", eggs.Unavailable, "the caller gave up")
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leader != o {
		return nil, eggs.E("sim.Read", eggs.Unavailable, "no majority confirms it")
	}
	return r.store.view(), nil
}

// Leadership implements raftshard.Group. Requests that wait for a new leader go on one after another.
func (r *replica) Leadership(ctx context.Context) (term uint64, since time.Time, err error) {
	notLeader := eggs.E("sim.Leadership", eggs.NotLeader, "")
	r.g.mu.Lock()
	o := r.leadership
	if o == nil {
		r.g.mu.Unlock()
		return 0, time.Time{}, notLeader
	}
	serving := o.serving
	if !serving {
		o.waiting++
	}
	turn := uint64(time.Duration(o.waiting) * time.Microsecond)
	r.g.mu.Unlock()
	if arrived, is := ctx.Value(arrival{}).(time.Duration); is { // several may have got here at one instant
		turn = r.g.w.seed.of('l', uint64(r.g.id), uint64(arrived))
	}
	if serving {
		if !r.g.resume(ctx) {
			return 0, time.Time{}, eggs.E("sim.Leadership", eggs.Unavailable, "the caller gave up")
		}
		return o.term, o.since, nil
	}
	select {
	case <-o.ready:
	case <-o.ctx.Done():
		return 0, time.Time{}, notLeader
	case <-ctx.Done():
		return 0, time.Time{}, eggs.E("sim.Leadership", eggs.Unavailable, "the caller gave up")
	}
	if !r.g.turns.await(ctx, turn) {
		return 0, time.Time{}, eggs.E("sim.Leadership", eggs.Unavailable, "the caller gave up")
	}
	return o.term, o.since, nil
}

// Local implements raftshard.Group and cdc.Group.
func (r *replica) Local() statestore.View {
	r.g.mu.Lock()
	defer r.g.mu.Unlock()
	return r.store.view()
}

// Leads implements raftshard.Group and cdc.Group.
func (r *replica) Leads() bool {
	r.g.mu.Lock()
	defer r.g.mu.Unlock()
	return r.leadership != nil
}

// OnLead implements raftshard.Group and cdc.Group.
func (r *replica) OnLead(f func(ctx context.Context)) { r.onLead = f }
