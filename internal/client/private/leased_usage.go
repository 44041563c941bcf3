package private

import "context"

type leasedUsageKey struct{}

// WithLeasedUsage returns a context in which ReadDirByName may answer from leases. The usage of the subdirectories may
// then be outdated, since it changes without a recall.
func WithLeasedUsage(ctx context.Context) context.Context {
	return context.WithValue(ctx, leasedUsageKey{}, true)
}

// HasLeasedUsage reports whether a context is from WithLeasedUsage.
func HasLeasedUsage(ctx context.Context) bool { return ctx.Value(leasedUsageKey{}) != nil }
