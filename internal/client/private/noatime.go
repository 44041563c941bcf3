package private

import "context"

type noAtimeKey struct{}

// WithNoAtime returns a context with which Client.Open and Client.CreateCopy leave access times alone.
func WithNoAtime(ctx context.Context) context.Context {
	return context.WithValue(ctx, noAtimeKey{}, true)
}

// IsNoAtime reports whether a context derives from the result of WithNoAtime.
func IsNoAtime(ctx context.Context) bool { return ctx.Value(noAtimeKey{}) != nil }
