package progress

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// TestNestedTimeoutNeedsNoGoroutine: each change of a mount started one, which woke a thread twice.
func TestNestedTimeoutNeedsNoGoroutine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancel := WithTimeout(t.Context(), time.Second)
		defer cancel()
		detached, cancel := WithTimeout(context.WithoutCancel(outer), time.Hour)
		defer cancel()
		const count = 1000
		before := runtime.NumGoroutine()
		var inner context.Context
		for range count {
			inner, cancel = WithTimeout(new(Meter).Observe(outer), time.Hour)
			defer cancel()
		}
		if started := runtime.NumGoroutine() - before; started > count/2 {
			t.Errorf("%d timeouts have started %d goroutines", count, started)
		}
		time.Sleep(2 * time.Second)
		if inner.Err() != context.DeadlineExceeded || detached.Err() != nil {
			t.Errorf("after the outer timeout: %v, and %v without its cancellation", inner.Err(), detached.Err())
		}
	})
}
