package quota

import (
	"context"
	"fmt"
	"time"
)

// storedLag is how long it can take until a write shows in Report.Stored, which is summed only every few seconds.
const storedLag = 30 * time.Second

// storedBase is what the client had written at a time by which Report.Stored included nothing later. What it writes
// from then on is added to the report, and no byte counts twice.
type storedBase struct {
	written int64
	at      time.Time
}

// rebaseStored precedes a new report. An unchanged sum is probably the same measurement. mu is held.
func (c *Cache) rebaseStored(next Report) {
	if next.Stored != c.report.Stored || time.Since(c.stored.at) > storedLag {
		c.stored = storedBase{c.linked.Bytes + c.open.Bytes, time.Now()}
	}
}

// checkStored fails if the volume is full, or if so many further bytes would exceed its limit.
func (c *Cache) checkStored(bytes int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := c.report.MaxStored
	used := c.report.Stored + max(0, c.linked.Bytes+c.open.Bytes-c.stored.written)
	if limit == 0 || max(bytes, 1) <= limit-used {
		return nil
	}
	return c.exceeded(fmt.Sprintf("the volume stores %d of %d bytes; its limit stored counts deleted and unfinished "+
		"files too: see 'eggs du --retained'", used, limit))
}

// CheckStored fails with Kind Quota if a volume cannot store so many further bytes. Replacing a file frees none, since
// its old version stays until it is collected. It refreshes the report before it fails.
func CheckStored(ctx context.Context, quotas []*Cache, bytes int64) error {
	if len(quotas) == 0 {
		return nil
	}
	c := quotas[len(quotas)-1] // nothing above a volume's root applies
	if c.limitsStored() && c.beginRefresh() && !c.source.Go(c.refresh) {
		return errClosed
	}
	if c.checkStored(bytes) == nil {
		return nil
	}
	c.refresh(ctx)
	return c.checkStored(bytes)
}

func (c *Cache) limitsStored() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report.MaxStored > 0
}
