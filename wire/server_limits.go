package wire

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
)

// Limits of a server, for clients. Nodes are exempt: their number is bounded, and no number of clients may keep them
// apart.
const (
	// evictAfter is how long a connection must have had no request before a full server closes it.
	evictAfter = time.Second
	// evictSubscriberAfter is the same for one with background streams, which its client opens again at once.
	evictSubscriberAfter = 10 * time.Second
	// evictShare is the part of MaxConns that is closed at a time, since finding them takes a look at all.
	evictShare = 64
	// smallRequest is the size in bytes up to which each connection may have one request whatever the server's load.
	// So busy clients cannot starve the others.
	smallRequest = 64 << 10
)

// errEvicted is the only goodbye of Kind Busy. It promises that no unanswered call has reached or will reach a handler.
var errEvicted = eggs.E("wire.Serve", eggs.Busy, "this connection was idle, and another client needs its place")

func (s *Server) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns) >= s.cfg.MaxConns
}

func (s *Server) background(m Method) bool { return slices.Contains(s.cfg.Background, m) }

// makeRoom reports whether another client may connect. In a full server it closes the connections that have been idle
// longest, those without streams first.
func (s *Server) makeRoom() bool {
	s.evicting.Lock()
	defer s.evicting.Unlock()
	if !s.full() {
		return true
	}
	type candidate struct {
		sc      *serverConn
		streams int
		since   time.Time
	}
	var idle []candidate
	now := time.Now()
	for _, sc := range s.connections() {
		sc.mu.Lock()
		if sc.evictable(now) {
			idle = append(idle, candidate{sc, min(len(sc.calls), 1), sc.active})
		}
		sc.mu.Unlock()
	}
	slices.SortFunc(idle, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.streams, b.streams), a.since.Compare(b.since))
	})
	for i, c := range idle {
		if !s.full() && (i >= s.cfg.MaxConns/evictShare || c.streams > 0) {
			break
		}
		c.sc.mu.Lock()
		evicted := c.sc.evictable(now)
		c.sc.evicted = evicted
		c.sc.mu.Unlock()
		if evicted {
			c.sc.finish(errEvicted)
			s.unregister(c.sc)
		}
	}
	return !s.full()
}

// evictable reports whether closing the connection costs its client no more than a new one. link.mu is held.
func (sc *serverConn) evictable(now time.Time) bool {
	after := evictAfter
	if len(sc.calls) > 0 {
		after = evictSubscriberAfter
	}
	return sc.peer.Node == 0 && sc.owed == 0 && len(sc.out) == 0 && !sc.busy && now.Sub(sc.active) >= after
}

// admit returns why a request does not get to its handler, or nil. counted says that the request counts against the
// server's limits until discharge is called.
func (sc *serverConn) admit(h header, known, stream bool) (counted bool, _ error) {
	busy := func(format string, a ...any) error {
		return &eggs.Error{Op: "wire.Serve", Name: h.method.String(), Kind: eggs.Busy, Err: fmt.Errorf(format, a...)}
	}
	if !known {
		return false, eggs.E("wire.Serve", eggs.Unsupported, h.method.String()+" is unknown here")
	}
	s := sc.s
	sc.mu.Lock()
	defer sc.mu.Unlock()
	switch {
	case len(sc.calls) >= s.cfg.MaxCalls:
		return false, busy("%d requests of this connection are in work", len(sc.calls))
	case sc.held > 0 && sc.held+h.size > s.cfg.MaxInFlight:
		return false, busy("%d bytes of requests of this connection are in work", sc.held)
	case sc.peer.Node != 0 || stream || s.background(h.method):
		return false, nil
	}
	calls, bytes := s.clientCalls.Add(1), s.clientBytes.Add(int64(h.size))
	over := calls > int64(s.cfg.MaxClientCalls) || bytes > int64(s.cfg.MaxClientBytes)
	if over && calls > 1 && (sc.unary > 0 || h.size > smallRequest) {
		s.discharge(h)
		return false, busy("this node works on %d requests of clients, with %d bytes", calls-1, bytes-int64(h.size))
	}
	return true, nil
}

// discharge ends what admit has counted.
func (s *Server) discharge(h header) {
	s.clientCalls.Add(-1)
	s.clientBytes.Add(-int64(h.size))
}
