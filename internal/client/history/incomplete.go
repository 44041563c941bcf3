package history

import (
	"context"
	"fmt"

	"eggsfs/eggs"
)

// IncompleteError is the cause of the error for a directory whose listing of a past time may lack names.
type IncompleteError struct {
	Since eggs.Time // the next time that can be listed; 0: the directory itself has been collected
	// ByRetention is set for a time before the cluster began to record which versions expire.
	ByRetention bool
}

func (e IncompleteError) Error() string {
	if e.Since == 0 {
		return "the directory was removed, and has expired with all its old versions"
	}
	verb := "have"
	if e.ByRetention {
		verb = "may have"
	}
	return fmt.Sprintf("old versions of that time %s expired: the next time that can be listed is %v", verb, e.Since)
}

type partialKey struct{}

// WithPartial returns a context in which the listing of a past time has the names that remain, instead of failing with
// an IncompleteError.
func WithPartial(ctx context.Context) context.Context {
	return context.WithValue(ctx, partialKey{}, true)
}

// AllowsPartial reports whether a context comes from WithPartial.
func AllowsPartial(ctx context.Context) bool { return ctx.Value(partialKey{}) != nil }
