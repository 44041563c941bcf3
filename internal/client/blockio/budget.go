package blockio

import "sync/atomic"

// Limits of the budget.
const (
	budgetRatio = 20 // transfers that pay for an extra one: at most 5 % more load
	budgetBurst = 32 // extra transfers in a burst, per size class: three reconstructions of 10+4
)

// budget limits the extra transfers around disks that have not failed: hedges, reconstructions, and spans that are
// written again. Each size class has its own account, so that small transfers don't pay for large ones. The zero value
// is a full budget.
type budget struct {
	owed [sizeClasses]atomic.Int64 // an extra transfer costs budgetRatio; a successful one repays 1
}

func (b *budget) earn(bytes uint32) {
	if owed := &b.owed[sizeClass(bytes)]; owed.Load() > 0 {
		owed.Add(-1)
	}
}

// take charges n extra transfers of a size, and reports whether the budget allows them.
func (b *budget) take(n int, bytes uint32) bool {
	owed, cost := &b.owed[sizeClass(bytes)], int64(n*budgetRatio)
	if owed.Add(cost) <= budgetBurst*budgetRatio {
		return true
	}
	owed.Add(-cost)
	return false
}

// MayRelocate reports whether a span with a stalled write may be written again to other disks, and if so charges the
// budget for its blocks.
func (c *Client) MayRelocate(blocks int, blockSize uint32) bool {
	return c.budget.take(blocks, blockSize)
}
