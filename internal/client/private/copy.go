package private

import "context"

type exactCopyKey struct{}

// WithExactCopy returns a context with which Client.CreateCopy shares the blocks of its source whatever their size and
// the policy of the directory. Such a copy needs no free space, and is as safe as its source.
func WithExactCopy(ctx context.Context) context.Context {
	return context.WithValue(ctx, exactCopyKey{}, true)
}

// IsExactCopy reports whether a context derives from the result of WithExactCopy.
func IsExactCopy(ctx context.Context) bool { return ctx.Value(exactCopyKey{}) != nil }
