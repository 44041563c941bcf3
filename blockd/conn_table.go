package blockd

import (
	"container/list"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

var errStopping = eggs.E("blockd.ServeConn", eggs.Unavailable, "the node is stopping")

// connLimit returns the default of Config.MaxConns. Connections get at most half of the process's file descriptors,
// because blocks and metadata need them too.
func connLimit() int {
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) != nil {
		return DefaultMaxConns
	}
	return int(min(files.Cur/2, DefaultMaxConns))
}

// connTable holds the open connections. When it is full, a new connection replaces the one that has been idle longest.
//
// Clients of all releases repeat a request that fails on a connection they have used before, so closing such a
// connection costs them only a new one. They take the failure of an unused connection for a failure of the node. An
// unused connection is therefore evicted only if no other is idle, and is answered with Busy.
type connTable struct {
	limit   int
	serving sync.WaitGroup // connections between add and remove

	mu     sync.Mutex
	open   map[*conn]*list.Element // the element is nil during a request
	idle   list.List               // of *conn between two requests, longest idle first
	unused list.List               // of *conn before its first request, oldest first
	closed bool
}

// add enters a new connection. It fails with Kind Busy if all connections have a request, and with Unavailable after
// close. Without an error, remove must be called.
func (t *connTable) add(c *conn) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return errStopping
	}
	if len(t.open) >= t.limit && !t.evict(&t.idle) && !t.evict(&t.unused) {
		return t.errFull()
	}
	t.open[c] = t.unused.PushBack(c)
	t.serving.Add(1)
	return nil
}

func (t *connTable) errFull() error {
	return eggs.E("blockd.ServeConn", eggs.Busy, fmt.Sprintf("all %d block connections are in use", t.limit))
}

// evict removes the first connection of a list, if there is one, and interrupts its read. The connection's goroutine
// closes it, because closing a TLS connection can block.
func (t *connTable) evict(from *list.List) bool {
	if from.Len() == 0 {
		return false
	}
	c := from.Remove(from.Front()).(*conn)
	delete(t.open, c)
	c.nc.SetReadDeadline(time.Unix(1, 0))
	return true
}

// activate protects a connection from eviction. It reports false if the connection has been evicted already.
func (t *connTable) activate(c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, ok := t.open[c]
	if ok {
		t.idle.Remove(e) // Remove ignores an element of another list
		t.unused.Remove(e)
		t.open[c] = nil
	}
	return ok
}

// deactivate marks an active connection as idle. Its deadline must not be set afterwards, which would undo an eviction.
func (t *connTable) deactivate(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[c] = t.idle.PushBack(c)
}

// remove forgets an active or evicted connection.
func (t *connTable) remove(c *conn) {
	t.mu.Lock()
	delete(t.open, c)
	t.mu.Unlock()
	t.serving.Done()
}

func (t *connTable) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.open)
}

// close closes all connections and refuses new ones. It reports false if it was called before.
func (t *connTable) close() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.closed = true
	for c := range t.open {
		c.nc.Close()
	}
	return true
}
