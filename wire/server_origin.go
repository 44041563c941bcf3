package wire

import (
	"context"
	"net"
)

// Origin describes the peer that has sent a request.
type Origin struct {
	Hello *Hello
	Addr  net.Addr
}

type originKey struct{}

// WithOrigin returns the context for the requests of a peer. o is nil for those of the server's own process.
func WithOrigin(ctx context.Context, o *Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the peer that a handler's context belongs to, or nil.
func OriginOf(ctx context.Context) *Origin {
	o, _ := ctx.Value(originKey{}).(*Origin)
	return o
}
