package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// TestCopyBudget: a fifth large copy waits until a writer has ended.
func TestCopyBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, budget, began := t.Context(), NewCopyBudget(), time.Now()
		writer, end := context.WithTimeout(ctx, time.Minute)
		defer end()
		for i, want := range []time.Duration{0, 0, 0, 0, time.Minute} {
			if err := budget.admit(ctx, writer, 1<<40); err != nil || time.Since(began) != want {
				t.Errorf("copy %d is admitted after %v, want %v: %v", i, time.Since(began), want, err)
			}
		}
	})
}
