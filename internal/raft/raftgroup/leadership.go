package raftgroup

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
)

// leadership is a term in which this node leads the group, from the election to the loss.
type leadership struct {
	term   uint64
	since  time.Time       // not before the election
	ctx    context.Context // ends with it
	cancel context.CancelFunc

	// ready is closed when an entry of this term, and therefore everything committed
	// before it, has been applied here.
	ready chan struct{}

	vacated atomic.Bool // the other voters were asked to elect a successor, since the log stalls
	// abandoned is closed when a vacated leadership ends. Raft answers its proposals only after the stall.
	abandoned chan struct{}
}

func (l *leadership) isReady() bool {
	select {
	case <-l.ready:
		return true
	default:
		return false
	}
}

// follow refreshes the groups whose raft changed its state or its leader.
func (h *Host) follow() {
	defer h.wg.Done()
	for {
		select {
		case g := <-h.events:
			g.refreshQueued.Store(false)
			g.refresh()
		case <-h.ctx.Done():
			return
		}
	}
}

// state returns raft's state, except that a leader which was superseded during a stall of its log is a follower.
func (g *Group) state() raft.RaftState { return g.stateIn(g.raft.CurrentTerm()) }

// stateIn is state for a caller that has just read the term.
func (g *Group) stateIn(term uint64) raft.RaftState {
	if g.Stopped() != nil { // raft may set another state while it shuts down
		return raft.Shutdown
	}
	state := g.raft.State()
	if state == raft.Leader && g.host.monitor.log.superseded[g.id].Load() == term {
		return raft.Follower
	}
	return state
}

// refresh brings the leadership and the table of leaders in line with raft. It reads raft's state, not the events: the
// next event makes up for a missed one.
func (g *Group) refresh() {
	g.mu.Lock()
	defer g.mu.Unlock()
	term := g.raft.CurrentTerm()
	leads := g.stateIn(term) == raft.Leader
	if l := g.leadership.Load(); l != nil && (!leads || l.term != term) {
		l.cancel()
		g.leadership.Store(nil)
		g.noQuorum.Store(false)
		g.lostLeadership(l.term)
		if l.vacated.Load() {
			close(l.abandoned)
		}
	}
	if leads && g.leadership.Load() == nil && g.ctx.Err() == nil {
		l := &leadership{term: term, since: time.Now(), ready: make(chan struct{}), abandoned: make(chan struct{})}
		l.ctx, l.cancel = context.WithCancel(g.ctx)
		g.leadership.Store(l)
		g.host.announce(g.id, leaderRow{node: g.host.cfg.Node, term: term})
		go g.startLeadership(l)
	}
	if leads {
		return
	}
	// raft clears its leader before it raises its term, so these belong together
	// if the term is the same before and after.
	_, id := g.raft.LeaderWithID()
	if n := nodeOf(id); n != 0 && n != g.host.cfg.Node && g.raft.CurrentTerm() == term {
		if g.host.leaders.learn(0, g.id, leaderRow{node: n, term: term}) {
			g.host.monitor.nudge() // to relay it: the leader's announcement, if it comes later, is no news
		}
	}
}

// lostLeadership updates our own table at once, and tells the other nodes a turn later if nobody leads by
// then. Usually another node is being elected. Raft does not say so before it has written the new term to the
// disk; until then no node may campaign against it.
func (g *Group) lostLeadership(term uint64) {
	h, row := g.host, leaderRow{term: term}
	if g.Stopped() != nil { // no election is under way
		h.announce(g.id, row)
		return
	}
	turn := h.cfg.Timers.Turn
	g.campaignAfter.Store(h.now() + int64(turn))
	h.leaders.learn(h.cfg.Node, g.id, row)
	time.AfterFunc(turn, func() {
		if h.leaders.get(g.id) == row {
			h.announce(g.id, row)
		}
	})
}

// startLeadership waits until an entry of the term is applied here. Then it marks the leadership as ready and
// calls the functions of OnLead.
func (g *Group) startLeadership(l *leadership) {
	for {
		err := g.await(l.ctx, g.raft.Barrier(enqueueTime))
		if err == nil && g.stillLeads(l) {
			break
		}
		if l.ctx.Err() != nil {
			return
		}
		if err != nil && !errors.Is(err, raft.ErrEnqueueTimeout) {
			g.requestRefresh()
		}
		select { // raft may be about to report that it lost
		case <-time.After(10 * time.Millisecond):
		case <-l.ctx.Done():
			return
		}
	}
	g.mu.Lock()
	close(l.ready)
	calls := append([]func(context.Context){}, g.onLead...)
	g.mu.Unlock()
	g.wakeWaiters()
	if g.id == eggs.CDCGroup {
		g.announceCommit()
	}
	for _, f := range calls {
		go f(l.ctx)
	}
}

// announceDelay is how long announceCommit waits for another entry. More makes followers learn later; less
// makes more empty entries while there are changes.
const announceDelay = 50 * time.Millisecond

// announceCommit lets followers learn soon that the last entry is committed. Raft tells them with the next
// entry. So the leader proposes an empty one, which is not applied. A short Timers.Commit would do the same,
// but wake every node forever.
func (g *Group) announceCommit() {
	if g.leadership.Load() == nil || g.announcing.Swap(true) {
		return
	}
	time.AfterFunc(announceDelay, func() {
		g.announcing.Store(false)
		if l := g.leadership.Load(); l != nil {
			g.proposeEmpty(l) // if it fails, Timers.Commit does the same later
		}
	})
}

// stillLeads reports whether l is our current leadership, and raft agrees.
func (g *Group) stillLeads(l *leadership) bool {
	return g.leadership.Load() == l && g.raft.State() == raft.Leader && g.raft.CurrentTerm() == l.term
}

// Leads reports whether this node leads the group and has applied all that its
// predecessors committed.
func (g *Group) Leads() bool {
	l := g.leadership.Load()
	return l != nil && l.isReady() && g.stillLeads(l)
}

// Leadership returns the term in which this node leads, and a time since when it does, which is not before its
// election. It waits and fails as Propose does.
func (g *Group) Leadership(ctx context.Context) (term uint64, since time.Time, err error) {
	l, err := g.awaitLeadership(ctx, "raftgroup.Leadership")
	if err != nil {
		return 0, time.Time{}, err
	}
	return l.term, l.since, nil
}

// OnLead has f called, in a goroutine of its own, each time this node leads and
// has applied all that its predecessors committed; now, if that is so already.
// ctx ends when the leadership does.
func (g *Group) OnLead(f func(ctx context.Context)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.onLead = append(g.onLead, f)
	if l := g.leadership.Load(); l != nil && l.isReady() {
		go f(l.ctx)
	}
}

// notLeader is the error of a request that another node has to serve. It names that node, if known.
func (g *Group) notLeader(op string) error {
	e := &eggs.Error{Op: op, Name: "group " + g.id.String(), Kind: eggs.NotLeader}
	if n := g.host.leaders.get(g.id).node; n != g.host.cfg.Node {
		e.Node = n
	}
	return e
}

// awaitLeadership returns our leadership once it is ready. It fails with NotLeader, with Unavailable when
// this node has no contact to a majority, or with Canceled or Timeout when ctx ends. Nothing was done then.
func (g *Group) awaitLeadership(ctx context.Context, op string) (*leadership, error) {
	l := g.leadership.Load()
	if l == nil {
		return nil, g.notLeader(op)
	}
	if !l.isReady() {
		select {
		case <-l.ready:
		case <-l.ctx.Done():
			return nil, g.notLeader(op)
		case <-ctx.Done():
			return nil, g.contextError(ctx, op)
		}
	}
	if !g.stillLeads(l) {
		return nil, g.notLeader(op)
	}
	if g.noQuorum.Load() {
		return nil, &eggs.Error{
			Op: op, Name: "group " + g.id.String(), Kind: eggs.Unavailable,
			Err: errors.New("no contact to a majority of the group's voters"),
		}
	}
	return l, nil
}

// contextError is the error of a request whose ctx ended before anything was done.
func (g *Group) contextError(ctx context.Context, op string) error {
	e := &eggs.Error{Op: op, Name: "group " + g.id.String(), Kind: eggs.Canceled, Err: ctx.Err()}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		e.Kind = eggs.Timeout
	}
	return e
}
