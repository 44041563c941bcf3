package flow

import "context"

type userKey struct{}

// WithUser returns a context whose transfers take turns with those of other users. A user is any comparable value, such
// as a uid or an access key.
func WithUser(ctx context.Context, user any) context.Context {
	return context.WithValue(ctx, userKey{}, user)
}

// UserOf returns the user of a context, or nil.
func UserOf(ctx context.Context) any { return ctx.Value(userKey{}) }
