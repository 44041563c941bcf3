package client

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// A home is a subdirectory of a directory with the policy shards=per-subdirectory. Links, moves and rmdir take half to
// a quarter of the commits within one shard, and mostly stay within a home.

// maxHomeEntries is the size up to which a home's new directories get its shard. It bounds how uneven shards become.
// Tests lower it.
var maxHomeEntries int64 = 500_000

// maxHomes bounds the cached sizes of homes, of some 100 bytes each.
const maxHomes = 1024

// homeSize says whether a home has reached maxHomeEntries.
type homeSize struct {
	full  bool
	until time.Time
}

// chooseShard tells the coordinator where a new directory should be, if a policy says that.
func (c *Client) chooseShard(ctx context.Context, m *wire.Mkdir) error {
	f, err := c.effective(ctx, eggs.InodeID(m.Dir))
	if m.Spread = f.hasHomes; err != nil || f.home == 0 {
		return err
	}
	size, ok := c.policy.homes.Get(f.home)
	if now := time.Now(); !ok || !now.Before(size.until) {
		a, err := c.direct.stat(ctx, f.home) // usage changes without a recall
		if err != nil {
			return err
		}
		size = homeSize{a.Usage.Files+a.Usage.Directories >= maxHomeEntries, now.Add(PolicyKeep)}
		c.policy.homes.Add(f.home, size)
	}
	if !size.full {
		m.Near = uint64(f.home)
	}
	return nil
}
