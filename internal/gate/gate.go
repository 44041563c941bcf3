// Package gate holds operations back: for a bounded time, while another has a lock, or while the same one is in flight.
package gate

import (
	"context"
	"sync"
	"time"
)

// Gate counts the operations that have entered it. While it is closed, further ones wait. It opens by itself, since
// whoever has closed it may be gone. The zero value is open.
type Gate struct {
	mu     sync.Mutex
	inside int
	empty  chan struct{} // closed when the last operation leaves; nil unless Drain waits for that
	opened chan struct{} // closed when the gate opens; nil while it is open
	timer  *time.Timer
}

// Enter waits until the gate is open. Unless it fails, the caller must call Leave.
func (g *Gate) Enter(ctx context.Context) error {
	for {
		g.mu.Lock()
		opened := g.opened
		if opened == nil {
			g.inside++
		}
		g.mu.Unlock()
		if opened == nil {
			return nil
		}
		select {
		case <-opened:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Leave ends an operation that has entered.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inside--; g.inside == 0 && g.empty != nil {
		close(g.empty)
		g.empty = nil
	}
}

// Close closes the gate until Open, or until d has passed since the last call.
func (g *Gate) Close(d time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil {
		g.opened = make(chan struct{})
	} else {
		g.timer.Stop()
	}
	mine := g.opened
	g.timer = time.AfterFunc(d, func() { g.open(mine) })
}

// Open lets the waiting operations in.
func (g *Gate) Open() { g.open(nil) }

// open ends the closure that has this channel, or with nil whichever there is.
func (g *Gate) open(opened chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil || opened != nil && opened != g.opened {
		return
	}
	g.timer.Stop()
	close(g.opened)
	g.opened = nil
}

// Closed reports whether operations have to wait.
func (g *Gate) Closed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.opened != nil
}

// Drain waits until all operations have left a closed gate. It reports false if the gate opens, or ctx ends, first.
func (g *Gate) Drain(ctx context.Context) bool {
	g.mu.Lock()
	if g.opened == nil || g.inside == 0 {
		defer g.mu.Unlock()
		return g.opened != nil
	}
	if g.empty == nil {
		g.empty = make(chan struct{})
	}
	empty, opened := g.empty, g.opened
	g.mu.Unlock()
	select {
	case <-empty:
		return true
	case <-opened:
	case <-ctx.Done():
	}
	return false
}
