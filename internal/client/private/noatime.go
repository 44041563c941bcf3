package private

import (
	"context"

	"eggsfs/eggs"
)

// Opener is a client or a view. R is client.Reader.
type Opener[R any] interface {
	Open(ctx context.Context, id eggs.InodeID) (R, error)
}

// OpenNoAtime is Open, but leaves the access time alone. A view of the past always does.
func OpenNoAtime[R any](ctx context.Context, from Opener[R], id eggs.InodeID) (R, error) {
	c, isClient := from.(Client)
	if !isClient {
		return from.Open(ctx, id)
	}
	opened, err := Of(c).OpenNoAtime(ctx, id)
	r, _ := opened.(R) // nil after an error
	return r, err
}
