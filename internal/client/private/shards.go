package private

import (
	"context"
	"slices"

	"eggsfs/eggs"
)

type withoutGroupsKey struct{}

// WithoutGroups returns a context in which Client.CountSafety leaves out the shards among groups.
func WithoutGroups(ctx context.Context, groups []eggs.GroupID) context.Context {
	return context.WithValue(ctx, withoutGroupsKey{}, groups)
}

// LeavesOut reports whether WithoutGroups has named a group.
func LeavesOut(ctx context.Context, g eggs.GroupID) bool {
	groups, _ := ctx.Value(withoutGroupsKey{}).([]eggs.GroupID)
	return slices.Contains(groups, g)
}
