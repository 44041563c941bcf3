package memcluster

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
)

// group is a raft group of one voter that always leads.
type group struct {
	w       *World
	state   groupState
	applied chan struct{} // signals an entry to World.Shard

	mu     sync.Mutex
	index  uint64
	term   uint64
	begun  time.Time       // when the term began
	ctx    context.Context // ends with the term
	resign context.CancelFunc
	onLead []func(context.Context)
}

// newTerm ends the present leadership, and starts the next one.
func (g *group) newTerm() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.resign != nil {
		g.resign()
	}
	ctx, resign := context.WithCancel(g.w.ctx)
	g.term, g.begun, g.ctx, g.resign = g.term+1, time.Now(), ctx, resign
	for _, f := range g.onLead {
		g.w.wg.Go(func() { f(ctx) })
	}
}

// majority waits while the cluster is frozen. A group's first entry passes, since World.Shard waits until it is there.
func (g *group) majority(ctx context.Context, op string) error {
	if thaw := g.w.thaw.Load(); thaw != nil && g.entries() > 0 {
		select {
		case <-*thaw:
		case <-ctx.Done():
			return &eggs.Error{Op: op, Kind: eggs.Unavailable, Err: ctx.Err()}
		}
	}
	return nil
}

func (g *group) entries() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.index
}

// Propose applies an entry.
func (g *group) Propose(ctx context.Context, data []byte) (any, error) {
	if err := g.majority(ctx, "memcluster.Propose"); err != nil {
		return nil, err
	}
	if d := g.w.commit.Load(); d > 0 && g.entries() > 0 {
		time.Sleep(time.Duration(d))
	}
	if ctx.Err() != nil {
		return nil, &eggs.Error{Op: "memcluster.Propose", Kind: eggs.Unavailable, Err: ctx.Err()}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ctx.Err() != nil {
		return nil, eggs.E("memcluster.Propose", eggs.Unavailable, "the cluster is closed")
	}
	g.index++
	result := g.state.ApplyBatch([]*raft.Log{{Index: g.index, Term: g.term, Type: raft.LogCommand, Data: data}})[0]
	select {
	case g.applied <- struct{}{}:
	default:
	}
	return result, nil
}

// Read returns the state as of now.
func (g *group) Read(ctx context.Context) (view statestore.View, err error) {
	if err = g.majority(ctx, "memcluster.Read"); err == nil {
		view = g.Local()
	}
	return view, err
}

// Local returns the state as of now.
func (g *group) Local() statestore.View {
	if g.w.keys != nil {
		return countedView{g.state.View(), g.w.keys}
	}
	return g.state.View()
}

// Leads is always true.
func (g *group) Leads() bool { return true }

// Leadership returns the present term.
func (g *group) Leadership(context.Context) (term uint64, since time.Time, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.term, g.begun, nil
}

// OnLead calls f now, and in each later term.
func (g *group) OnLead(f func(ctx context.Context)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.onLead = append(g.onLead, f)
	ctx := g.ctx
	g.w.wg.Go(func() { f(ctx) })
}

// Groups returns the number of log entries of each group that has been used.
func (w *World) Groups() map[eggs.GroupID]uint64 {
	w.mu.Lock()
	groups := maps.Clone(w.groups)
	w.mu.Unlock()
	entries := map[eggs.GroupID]uint64{}
	for id, g := range groups {
		entries[id] = g.entries()
	}
	return entries
}

// Elect is Lead with a new term, in which the leader has forgotten all that is not in the log.
func (w *World) Elect(id eggs.GroupID, node int) {
	w.mu.Lock()
	g := w.groups[id]
	w.leaders[id] = node
	w.mu.Unlock()
	if g != nil {
		g.newTerm()
	}
}

// Freeze takes the majority from all groups: entries and linearizable reads wait until thaw is called. The leaders
// stay, and their clocks run on.
func (w *World) Freeze() (thaw func()) {
	over := make(chan struct{})
	w.thaw.Store(&over)
	return func() {
		w.thaw.Store(nil)
		close(over)
	}
}

// groupState is a statestore.Group. No field of World leads to Pebble, or Go would compile Pebble's generic types again
// for the tests of each package.
type groupState interface {
	ApplyBatch([]*raft.Log) []any
	View() statestore.View
}
