package raftgroup

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"eggsfs/internal/raft/statestore"
)

// waiter is a read that waits until an entry is applied.
type waiter struct {
	index uint64
	ready chan struct{}
	view  chan statestore.View // if not nil, gets the state right after index
}

// waitApplied waits until all entries up to index that change the state are applied.
func (g *Group) waitApplied(ctx context.Context, op string, l *leadership, index uint64) error {
	if g.replica.state.AppliedIndex() >= index {
		return nil
	}
	index = g.replica.log.StateIndex(index)
	w := waiter{index: index, ready: make(chan struct{})}
	if !g.addWaiter(w) {
		return nil
	}
	select {
	case <-w.ready:
		return nil
	case <-ctx.Done(): // w is removed when its index is applied
		return g.contextError(ctx, op)
	case <-l.abandoned:
		return g.notLeader(op)
	case <-g.done:
		return g.notLeader(op)
	}
}

// addWaiter adds a waiter, unless its index is applied already.
func (g *Group) addWaiter(w waiter) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting.Add(1)
	if g.replica.state.AppliedIndex() >= w.index {
		g.waiting.Add(-1)
		return false
	}
	g.waiters = append(g.waiters, w)
	return true
}

// ViewAt waits for the entry at index, and returns this replica's state right after it, on the leader and on
// followers alike. The state is a later one if the replica was further already, or if that entry changes no
// state.
func (g *Group) ViewAt(ctx context.Context, index uint64) (statestore.View, error) {
	const op = "raftgroup.Group.ViewAt"
	// Followers may have the entry without knowing that it is committed. Before the wait it may not exist yet.
	defer g.announceCommit()
	w := waiter{index: index, ready: make(chan struct{}), view: make(chan statestore.View, 1)}
	if !g.addWaiter(w) {
		return g.Local(), nil
	}
	var err error
	select {
	case v := <-w.view:
		return v, nil
	case <-ctx.Done():
		err = g.contextError(ctx, op)
	case <-g.done:
		err = g.notLeader(op)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.IndexFunc(g.waiters, func(x waiter) bool { return x.ready == w.ready }); i >= 0 {
		g.waiters = slices.Delete(g.waiters, i, i+1)
		g.waiting.Add(-1)
	} else {
		(<-w.view).Close()
	}
	return nil, err
}

// batchLimit returns how many of these entries may be applied at once: a waiter may want the state between
// two of them.
func (g *Group) batchLimit(logs []*raft.Log) int {
	if g.waiting.Load() == 0 {
		return len(logs)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	n := len(logs)
	for _, w := range g.waiters {
		if w.view == nil {
			continue
		}
		if i := slices.IndexFunc(logs[:n], func(l *raft.Log) bool { return l.Index >= w.index }); i >= 0 {
			n = i + 1
		}
	}
	return n
}

func (g *Group) wakeWaiters() {
	if g.waiting.Load() == 0 {
		return
	}
	applied := g.replica.state.AppliedIndex()
	g.mu.Lock()
	defer g.mu.Unlock()
	left := g.waiters[:0]
	for _, w := range g.waiters {
		if w.index <= applied {
			if w.view != nil {
				w.view <- g.Local()
			}
			close(w.ready)
			g.waiting.Add(-1)
		} else {
			left = append(left, w)
		}
	}
	clear(g.waiters[len(left):])
	g.waiters = left
}
