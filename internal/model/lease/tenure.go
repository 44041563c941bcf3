package lease

import (
	"sync/atomic"
	"time"
)

// lastTenure numbers the tenures of all caches, since a client replaces its cache when it becomes a new holder.
var lastTenure atomic.Uint64

// Tenure returns a number for the holder's lease on a directory, which is not 0 and is never used for another lease.
// As long as it is a Hit with the same number, no other client has changed an entry of the directory.
func (c *Cache[A]) Tenure(dir uint64) (tenure uint64, state State, left time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, g := c.dir(dir)
	if d == nil {
		return 0, Miss, 0
	}
	if d.tenure == 0 {
		d.tenure = lastTenure.Add(1)
	}
	state, left = c.trusted(d, g)
	return d.tenure, state, left
}
