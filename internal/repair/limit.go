package repair

import (
	"cmp"
	"context"

	"golang.org/x/time/rate"

	"eggsfs/eggs"
)

// newLimiter returns a limiter of bytes/s; 0: of the default; negative: none.
func newLimiter(bytes, otherwise int64) *rate.Limiter {
	bytes = cmp.Or(bytes, otherwise)
	if bytes < 0 {
		return rate.NewLimiter(rate.Inf, 1<<30)
	}
	return rate.NewLimiter(rate.Limit(bytes), int(min(max(bytes/4, 1<<20), 1<<30)))
}

// waitFor waits until n bytes may pass, which may be more than a limiter lets pass at once.
func waitFor(ctx context.Context, l *rate.Limiter, n int64) error {
	for n > 0 {
		part := min(n, int64(l.Burst()))
		if err := l.WaitN(ctx, int(part)); err != nil {
			return &eggs.Error{Op: "repair.Wait", Kind: eggs.Canceled, Err: err}
		}
		n -= part
	}
	return nil
}
