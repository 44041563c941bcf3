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

// chooseShard tells the coordinator where a new directory should be, if a policy says that. That is only a hint, so no
// mkdir fails for it.
func (c *Client) chooseShard(ctx context.Context, m *wire.Mkdir) {
	f, err := c.effective(ctx, eggs.InodeID(m.Dir))
	if m.Spread = f.hasHomes; err != nil || f.home == 0 {
		return
	}
	size, ok := c.policy.homes.Get(f.home)
	if now := time.Now(); !ok || !now.Before(size.until) {
		ctx, cancel := context.WithTimeout(ctx, foreignAttrWait)
		defer cancel()
		if a, err := c.direct.stat(ctx, f.home); err == nil { // usage changes without a recall
			size.full = a.Usage.Files+a.Usage.Directories >= maxHomeEntries
		}
		size.until = now.Add(PolicyKeep)
		c.policy.homes.Add(f.home, size)
	}
	if !size.full {
		m.Near = uint64(f.home)
	}
}

// checkShardsEnd refuses shards=none where it would have no effect, since the policy is of a directory further up.
func (c *Client) checkShardsEnd(ctx context.Context, dir eggs.InodeID, p *wire.ShardsPolicy) error {
	if p == nil || p.PerSubdirectory {
		return nil
	}
	f, err := c.inherit(ctx, dir, c.fetchTags)
	if err == nil && f.home != 0 {
		err = eggs.E("", eggs.Invalid, "it is in a home: shards=none removes the policy only where that is set")
	}
	return err
}
