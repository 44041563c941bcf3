package client

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
)

// LeaseTenure identifies this client's lease on a directory, and returns 0 if it has none. If two calls return the same
// other number, no other client has changed an entry of the directory between them. It may renew the lease, but does
// not ask for one.
func (c *Client) LeaseTenure(ctx context.Context, dir eggs.InodeID) (tenure uint64) {
	if c.leased == nil {
		return 0
	}
	h := c.leased.holder.Load()
	if !h.hit(ctx, dir, func() (state lease.State, left time.Duration) {
		tenure, state, left = cacheOf(h).Tenure(uint64(dir))
		return state, left
	}) {
		return 0
	}
	return tenure
}
