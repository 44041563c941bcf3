package quota

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
)

// storedLag is how long it can take until a write shows in Report.Stored, which is summed only every few seconds.
const storedLag = 30 * time.Second

// storedCount is what the client has added under a limit stored, in bytes.
type storedCount struct {
	closed, open int64 // ever, and in files that are being written

	// The base is a Report.Stored, and what the client had added by then. What it adds later counts on top of that
	// report, so no byte counts twice.
	base, addedAtBase int64
	baseTime          time.Time
}

// rebaseStored precedes a new report. An unchanged sum is probably the same measurement. That of a plain directory
// grows in several steps, as its subdirectories report. mu is held.
func (c *Cache) rebaseStored(next Report) {
	s := &c.stored
	remeasured := next.IsVolume && next.Stored != c.report.Stored
	if remeasured || next.Stored < c.report.Stored || time.Since(s.baseTime) > storedLag {
		s.base, s.addedAtBase, s.baseTime = next.Stored, s.closed+s.open, time.Now()
	}
}

// admitsStored returns what counts under the limit stored, and whether that leaves room for so many further bytes.
func (c *Cache) admitsStored(bytes int64) (used int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, limit, used := c.stored, c.report.MaxStored, c.report.Stored
	if !c.report.IsVolume {
		used += s.open
	}
	used = max(used, s.base+s.closed+s.open-s.addedAtBase)
	return used, limit == 0 || max(bytes, 1) <= limit-used
}

// storedExceeded returns the refusal of so many further bytes. It says what takes the space.
func (c *Cache) storedExceeded(used, bytes int64) error {
	c.mu.Lock()
	r, open := c.report, c.stored.open
	c.mu.Unlock()
	size := func(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }
	what, old := "directory", "deleted, replaced and unfinished files"
	if r.IsVolume {
		what, old = "volume", "metadata and "+old
	}
	return c.exceeded(fmt.Sprintf("the %s stores %s, and %s more would exceed its limit stored of %s: "+
		"about %s are %s: see 'eggs du'", what, size(used), size(max(bytes, 1)), size(r.MaxStored),
		size(used-open-r.Used.Bytes), old))
}

// CheckStored fails with Kind Quota if so many further bytes would exceed a limit stored. Replacing a file frees none,
// since its old version stays until it is collected. It refreshes a report before it fails.
func CheckStored(ctx context.Context, quotas []*Cache, bytes int64) error {
	for _, c := range quotas {
		if c.LimitsStored() && c.beginRefresh() && !c.source.Go(c.refresh) {
			return errClosed
		}
		if _, ok := c.admitsStored(bytes); ok {
			continue
		}
		c.refresh(ctx)
		if used, ok := c.admitsStored(bytes); !ok {
			return c.storedExceeded(used, bytes)
		}
	}
	return nil
}

// LimitsStored reports whether the directory has the limit stored.
func (c *Cache) LimitsStored() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.report.MaxStored > 0
}
