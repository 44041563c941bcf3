package sim

import (
	"context"
	"fmt"
	"sync"
	"time"

	"eggsfs/eggs"
)

// group is a replicated log, kept as a list. It promises what package raftgroup promises, and no more:
//
//   - An entry whose proposal succeeded stays, in the order of the list.
//   - When a leader is deposed, the next one has a prefix of the entries that were not committed yet. The rest is
//     lost. The proposers of both learn nothing.
//   - A leader that does not know yet that it is deposed commits nothing and confirms no read, but its node goes on
//     as if it led.
//   - A new leader takes requests before it has applied everything that its predecessors answered.
type group struct {
	turns turns

	w  *World
	id eggs.GroupID

	mu        sync.Mutex
	log       []*proposal
	inflight  []*proposal // of the leader, not committed yet, in order
	last      time.Time   // when the last of them commits
	events    uint64      // counter of nextEvent
	leader    *leadership // nil: there is none
	term      uint64
	replicas  [nodes]*replica
	journaled int // entries
}

// proposal is a log entry, with the result of applying it for whoever waits.
type proposal struct {
	data   []byte
	by     *leadership
	at     time.Duration // when it was committed
	done   chan struct{} // closed when result and err are set
	ended  bool
	result any
	err    error
}

func (p *proposal) end(result any, err error) {
	if !p.ended {
		p.ended, p.result, p.err = true, result, err
		close(p.done)
	}
}

// leadership is one replica's term as the leader, from its election until it learns that it was deposed.
type leadership struct {
	r       *replica
	term    uint64
	since   time.Time
	ctx     context.Context
	cancel  context.CancelFunc
	ready   chan struct{} // closed when all earlier entries are applied
	serving bool          // ready is closed
	waiting int           // requests that came before
	lost    []*proposal   // proposed after the leader was deposed and before it knew
}

// end tells the replica that it is no longer the leader. g.mu is held.
func (o *leadership) end() {
	if o.r.leadership != o {
		return
	}
	o.r.leadership = nil
	o.cancel()
	o.r.g.leaveUnknown(o.lost)
	var late []*proposal // committed, but not yet applied here
	for _, p := range o.r.g.log[o.r.applied:] {
		if p.by == o {
			late = append(late, p)
		}
	}
	o.r.g.leaveUnknown(late)
}

// leaveUnknown tells the waiting proposers that the outcome is unknown, one after another.
func (g *group) leaveUnknown(list []*proposal) {
	for i, p := range list {
		time.AfterFunc(time.Duration(i+1)*time.Microsecond, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			p.end(nil, indeterminate("the leader has fallen"))
		})
	}
}

// nextEvent returns a new name, by which the seed decides what happens next in this group. g.mu is held.
func (g *group) nextEvent() uint64 {
	g.events++
	return g.w.seed.of('g', uint64(g.id), g.events)
}

func indeterminate(what string) error { return eggs.E("sim", eggs.Indeterminate, what) }

// append commits entries. g.mu is held.
func (g *group) append(entries ...*proposal) {
	for _, p := range entries {
		p.at = g.w.now()
	}
	g.log = append(g.log, entries...)
}

// commit puts the first proposal in flight into the log, unless its leader was deposed meanwhile.
func (g *group) commit(p *proposal) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.inflight) == 0 || g.inflight[0] != p {
		return
	}
	g.inflight = g.inflight[1:]
	g.append(p)
	name := g.nextEvent()
	if g.w.faultsOn() && g.w.seed.one(80, name, 1) {
		p.end(nil, indeterminate("committed, but not acknowledged"))
	}
	if g.leader.serving {
		g.leader.r.catchUp()
	}
	for i, r := range g.replicas {
		if r.leadership == nil && g.w.seed.one(3, name, 2, uint64(i)) {
			r.catchUp()
		}
	}
}

// endLeadership deposes the leader, which learns of it after ignorance. Another one is elected after gap. g.mu is
// held.
func (g *group) endLeadership(ignorance, gap time.Duration) {
	o := g.leader
	if o == nil {
		return
	}
	g.append(g.inflight[:int(g.nextEvent()%uint64(len(g.inflight)+1))]...)
	g.leaveUnknown(g.inflight)
	g.leader, g.inflight, g.last = nil, nil, time.Time{}
	if ignorance <= 0 {
		o.end()
	} else {
		time.AfterFunc(ignorance, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			o.end()
		})
	}
	time.AfterFunc(gap, g.elect)
}

// elect elects one of the replicas that are up and do not consider themselves the leader.
func (g *group) elect() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leader != nil || g.w.over() {
		return
	}
	var can []*replica
	for _, r := range g.replicas {
		if !r.dead && r.leadership == nil {
			can = append(can, r)
		}
	}
	name := g.nextEvent()
	if len(can) == 0 {
		time.AfterFunc(g.w.seed.between(time.Millisecond, 50*time.Millisecond, name), g.elect)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	g.term++
	o := &leadership{
		r: can[name%uint64(len(can))], term: g.term, since: time.Now(),
		ctx: ctx, cancel: cancel, ready: make(chan struct{}),
	}
	o.r.leadership, g.leader = o, o
	time.AfterFunc(g.w.seed.between(time.Microsecond, 20*time.Millisecond, name, 1), func() { g.serve(o) })
}

// serve has a new leader apply all earlier entries and begin its work.
func (g *group) serve(o *leadership) {
	g.mu.Lock()
	if g.leader != o {
		g.mu.Unlock()
		return
	}
	o.r.catchUp()
	o.serving = true
	close(o.ready)
	g.mu.Unlock()
	o.r.onLead(o.ctx)
}

// crash ends a node's replica, as SIGKILL does.
func (g *group) crash(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := g.replicas[n]
	r.dead = true
	switch {
	case r.leadership == nil:
	case r.leadership == g.leader:
		g.endLeadership(0, g.w.seed.between(5*time.Millisecond, time.Second, g.nextEvent()))
	default:
		r.leadership.end()
	}
}

// restart starts a replica again: with all its data, with its last snapshot, with another replica's, or empty.
func (g *group) restart(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.replicas[n]
	r := g.newReplica(old.node)
	from, applied := old.store.view(), old.applied
	switch name := g.nextEvent(); name % 8 {
	case 0:
		from, applied = nil, 0
	case 1, 2, 3:
		from, applied = old.saved.list, old.saved.applied
	case 4:
		other := g.replicas[(n+1)%nodes]
		from, applied = other.store.view(), other.applied
	}
	r.store = &store{list: from, viewed: true}
	r.applied = applied
	r.saved.list, r.saved.applied = from, applied
	r.machine.Restored(r.store)
	g.replicas[n] = r
}

// agree brings all replicas up to date, and fails when two of them differ.
func (g *group) agree() {
	g.mu.Lock()
	defer g.mu.Unlock()
	var first *replica
	for _, r := range g.replicas {
		r.catchUp()
		switch {
		case r.applied != len(g.log):
		case first == nil:
			first = r
		default:
			if key, ok := first.store.list.same(r.store.list); !ok {
				g.w.fault(32, "group %v: after entry %d nodes %d and %d differ in key %s",
					g.id, r.applied, first.node.n, r.node.n, printKey(key))
			}
		}
	}
}

// now returns the state after all committed entries.
func (g *group) now() keys {
	g.mu.Lock()
	defer g.mu.Unlock()
	at := g.replicas[0]
	for _, r := range g.replicas {
		if r.catchUp(); r.applied > at.applied {
			at = r
		}
	}
	return at.store.view()
}

func printKey(k []byte) string {
	if len(k) == 0 {
		return "(none)"
	}
	return fmt.Sprintf("%q %x", k[0], k[1:])
}
