package private

import (
	"context"

	"golang.org/x/sync/semaphore"
)

// Copies that send their content need buffers for reading and writing. Four large ones fill a link.
const (
	copyBudgetBytes = 64 << 20
	largeCopyBytes  = copyBudgetBytes / 4
)

type copyBudgetKey struct{}

// WithCopyBudget returns a context for many concurrent copies, of which only a few may send content at a time.
func WithCopyBudget(ctx context.Context) context.Context {
	return context.WithValue(ctx, copyBudgetKey{}, semaphore.NewWeighted(copyBudgetBytes))
}

// AdmitCopy waits until the budget of ctx, if it has one, allows sending a file. The file counts until the context of
// its writer ends.
func AdmitCopy(ctx, writer context.Context, size int64) error {
	budget, limited := ctx.Value(copyBudgetKey{}).(*semaphore.Weighted)
	if !limited {
		return nil
	}
	size = min(size, largeCopyBytes)
	if err := budget.Acquire(ctx, size); err != nil {
		return err
	}
	context.AfterFunc(writer, func() { budget.Release(size) })
	return nil
}
