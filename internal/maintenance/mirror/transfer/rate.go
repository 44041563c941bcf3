package transfer

import (
	"context"
	"math"

	"golang.org/x/time/rate"
)

// Bounds of limiter.window, in bytes. A client fetches whole chunks of minWindow.
const (
	minWindow = 1 << 20
	maxWindow = 32 << 20
)

// limiter paces the reads from the source. They are paid for in advance, a window at a time, so that read-ahead
// neither exceeds the rate nor expires unused.
type limiter struct {
	tokens *rate.Limiter // nil: no limit
	window int64         // a quarter of a second's worth, within the bounds
}

func newLimiter(bytesPerSecond int64) limiter {
	if bytesPerSecond <= 0 {
		return limiter{window: math.MaxInt64}
	}
	window := min(max(bytesPerSecond/4/minWindow*minWindow, minWindow), maxWindow)
	return limiter{rate.NewLimiter(rate.Limit(bytesPerSecond), int(min(window, bytesPerSecond))), window}
}

// admit waits until the first part of a range may be read, and returns its end.
func (l limiter) admit(ctx context.Context, from, to int64) (int64, error) {
	to = min(to, from-from%l.window+l.window)
	for n := to - from; n > 0 && l.tokens != nil; n -= int64(l.tokens.Burst()) {
		if l.tokens.WaitN(ctx, min(int(n), l.tokens.Burst())) != nil {
			<-ctx.Done() // WaitN fails early if the deadline is too near
			return 0, context.Cause(ctx)
		}
	}
	return to, nil
}
