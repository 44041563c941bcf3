package httpd

import (
	"container/list"
	"crypto/tls"
	"net"
	"sync"

	"github.com/valyala/fasthttp"
)

// table has the open connections, and closes those that have waited longest when there are too many.
type table struct {
	limit int

	mu      sync.Mutex
	open    map[net.Conn]*list.Element // nil: it is busy
	waiting list.List                  // of net.Conn, longest first
}

// changed is the server's ConnState hook. StateActive does not mean busy: a new connection has it before its first
// byte.
func (t *table) changed(c net.Conn, state fasthttp.ConnState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch e, known := t.open[c]; {
	case state == fasthttp.StateNew:
		t.open[c] = t.waiting.PushBack(c)
		if len(t.open) > t.limit {
			t.evict(t.waiting.Front().Value.(net.Conn))
		}
	case state == fasthttp.StateIdle && known && e == nil:
		t.open[c] = t.waiting.PushBack(c)
	case state == fasthttp.StateClosed:
		t.forget(c)
	}
}

// begin marks a connection as busy until its response is sent. It reports false if the connection was just evicted.
func (t *table) begin(c net.Conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, known := t.open[c]
	if e != nil {
		t.waiting.Remove(e)
		t.open[c] = nil
	}
	return known
}

// full reports whether a new connection would be closed at once.
func (t *table) full() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.open)-t.waiting.Len() >= t.limit
}

func (t *table) evict(c net.Conn) {
	t.forget(c)
	if secure, ok := c.(*tls.Conn); ok { // its Close waits for the peer
		c = secure.NetConn()
	}
	_ = c.Close()
}

func (t *table) forget(c net.Conn) {
	if e := t.open[c]; e != nil {
		t.waiting.Remove(e)
	}
	delete(t.open, c)
}
