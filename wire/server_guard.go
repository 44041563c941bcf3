package wire

import (
	"context"
	"net"
)

// Guard decides what one peer may ask.
type Guard interface {
	// Allow returns why a request is refused, or nil. It is called before the handler; body is valid during the call.
	Allow(m Method, body []byte) error
}

type guardKey struct{}

// WithGuard returns the context for the requests of a peer that has the guard g, which may be nil.
func WithGuard(ctx context.Context, g Guard) context.Context {
	return context.WithValue(ctx, guardKey{}, g)
}

// Guarded reports whether a handler's context belongs to a peer that has a guard. It serves rules that depend on state,
// which Guard.Allow does not see.
func Guarded(ctx context.Context) bool { return ctx.Value(guardKey{}) != nil }

// ReadsOnly reports whether a handler's context belongs to a peer whose guard says, by a method of that name, that it
// may only read.
func ReadsOnly(ctx context.Context) bool {
	g, ok := GuardOf(ctx).(interface{ ReadsOnly() bool })
	return ok && g.ReadsOnly()
}

// GuardOf returns the guard of the peer that a handler's context belongs to, or nil.
func GuardOf(ctx context.Context) Guard {
	g, _ := ctx.Value(guardKey{}).(Guard)
	return g
}

// guarded asks the connection's guard, if it has one, about a request.
func (sc *serverConn) guarded(m Method, body []byte) error {
	if sc.guard == nil {
		return nil
	}
	return sc.guard.Allow(m, body)
}

// End ends each connection for which why returns an error. The peer gets that.
func (s *Server) End(why func(net.Conn) error) {
	for _, sc := range s.connections() {
		if err := why(sc.conn); err != nil {
			sc.finish(err)
		}
	}
}
