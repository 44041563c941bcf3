package repair

import (
	"context"
	"slices"
	"sync"
)

// gate bounds the spans that a round has in progress, and admits none of a pass while a more urgent pass is open.
// Within a pass it is first in, first out.
type gate struct {
	mu      sync.Mutex
	limit   int
	inside  int
	opened  [passes]int
	waiting [passes][]chan struct{}
}

func (g *gate) resize(limit int) { g.change(func() { g.limit = limit }) }
func (g *gate) open(p pass)      { g.change(func() { g.opened[p]++ }) }
func (g *gate) close(p pass)     { g.change(func() { g.opened[p]-- }) }
func (g *gate) leave()           { g.change(func() { g.inside-- }) }

// openBetween reports whether a pass after from and before to is open.
func (g *gate) openBetween(from, to pass) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return from < to && slices.ContainsFunc(g.opened[from+1:to], func(n int) bool { return n > 0 })
}

// enter waits for a place, which leave returns. It reports false when ctx ends.
func (g *gate) enter(ctx context.Context, p pass) bool {
	admitted := make(chan struct{})
	g.change(func() { g.waiting[p] = append(g.waiting[p], admitted) })
	select {
	case <-admitted:
		return true
	case <-ctx.Done():
	}
	g.change(func() {
		if i := slices.Index(g.waiting[p], admitted); i >= 0 {
			g.waiting[p] = slices.Delete(g.waiting[p], i, i+1)
		} else {
			g.inside--
		}
	})
	return false
}

// change calls f under the lock, and then admits whoever may enter.
func (g *gate) change(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
	for p := range passes {
		for len(g.waiting[p]) > 0 && g.inside < g.limit {
			close(g.waiting[p][0])
			g.waiting[p] = g.waiting[p][1:]
			g.inside++
		}
		if g.opened[p] > 0 {
			return
		}
	}
}
