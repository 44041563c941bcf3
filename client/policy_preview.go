package client

import (
	"context"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// PreviewPolicy returns the effective policies that dir would have after SetPolicy with these arguments. It changes
// nothing, and does not check whether SetPolicy would succeed.
func (c *Client) PreviewPolicy(ctx context.Context, dir eggs.InodeID, p *wire.Policies, clear uint32) (
	eggs.Policies, error,
) {
	var kept *wire.Policies
	f, err := c.inherit(ctx, dir, func(ctx context.Context, at eggs.InodeID, now time.Time) (ownTags, error) {
		own, err := c.fetchTags(ctx, at, now)
		if at == dir {
			kept, own.tags = own.tags, nil
			own.until = time.Time{} // so the cache never returns the result
		}
		return own, err
	})
	if err != nil {
		return eggs.Policies{}, fail("PreviewPolicy", dir, "", err)
	}
	applyTags(&f.p, kept, tagsAll&^int(clear))
	applyTags(&f.p, p, tagsAll)
	return f.p, nil
}
