package fuse

import (
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/eggs"
)

// refused is the reply to a request during shutdown. The kernel gives the same error once the connection has ended.
const refused = gofuse.Status(syscall.ENOTCONN)

// gate admits requests until the shutdown begins, and counts those in progress.
type gate struct {
	mu     sync.Mutex // orders active.Add before active.Wait
	closed atomic.Bool
	active sync.WaitGroup
}

// enter counts a request until leave is called. It reports false, and counts nothing, if the gate is closed.
func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed.Load() {
		return false
	}
	g.active.Add(1)
	return true
}

func (g *gate) leave() { g.active.Done() }

// run handles a request, unless the gate is closed.
func (g *gate) run(request func() gofuse.Status) gofuse.Status {
	if !g.enter() {
		return refused
	}
	defer g.leave()
	st := request()
	if st == gofuse.EINTR && g.closed.Load() { // the shutdown has canceled it, and close(2) may not pass for done
		return refused
	}
	return st
}

// close refuses further requests. The channel is closed when those in progress have returned.
func (g *gate) close() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed.Store(true)
	idle := make(chan struct{})
	go func() {
		g.active.Wait()
		close(idle)
	}()
	return idle
}

// gated measures and handles a request that the shutdown refuses: one that changes something, or may publish a file.
func (f *fileSystem) gated(op operation, request func() gofuse.Status) gofuse.Status {
	return f.gate.run(func() gofuse.Status {
		defer f.observe(op, time.Now())
		return request()
	})
}

// mutate is gated for a request that changes a node or its entries. Nothing in a snapshot can be changed.
func (f *fileSystem) mutate(op operation, node uint64, request func(id eggs.InodeID) gofuse.Status) gofuse.Status {
	return f.gated(op, func() gofuse.Status {
		if f.inSnapshot(node) {
			return gofuse.EROFS
		}
		return request(f.inode(node))
	})
}
