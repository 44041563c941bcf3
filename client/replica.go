package client

import (
	"context"
	"strings"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// IsReplica reports whether an error says that a change was refused because its volume is the replica of a mirror.
func IsReplica(err error) bool {
	return eggs.KindOf(err) == eggs.ReadOnly && strings.Contains(err.Error(), wire.IsReplica)
}

// CheckWritable fails with Kind ReadOnly if a directory is in the replica of a mirror. It uses the cache of policies,
// so for PolicyKeep after a volume has become a replica, only the change itself may be refused.
func (c *Client) CheckWritable(ctx context.Context, dir eggs.InodeID) error {
	_, err := c.writable(ctx, dir)
	return fail("CheckWritable", 0, "", err)
}

// writable is effective for a caller that will change something in the directory.
func (c *Client) writable(ctx context.Context, dir eggs.InodeID) (effective, error) {
	f, err := c.effective(ctx, dir)
	if err != nil || !f.replica || mirrorToken(ctx) != 0 {
		return f, err
	}
	root, err := c.direct.stat(ctx, f.volume) // it may have been promoted a moment ago
	if err == nil && root.Replica {
		err = eggs.E("", eggs.ReadOnly, wire.IsReplica)
	}
	return f, err
}

// Mirror returns the mirror of a volume. Kind NotExist.
func (c *Client) Mirror(ctx context.Context, volume eggs.InodeID) (*wire.Mirror, error) {
	list := &wire.ListMirrors{After: uint64(volume) - 1, Limit: 1}
	ans, err := c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_ListMirrors{ListMirrors: list}})
	page := ans.GetMirrors()
	if err == nil && (len(page) == 0 || page[0].Volume != uint64(volume)) {
		err = eggs.E("", eggs.NotExist, "the volume follows no source")
	}
	if err != nil {
		return nil, fail("Mirror", volume, "", err)
	}
	return page[0], nil
}

type mirrorTokenKey struct{}

// WithMirrorToken returns a context in which every change of a call is made by a mirror's writer.
func WithMirrorToken(ctx context.Context, token uint64) context.Context {
	return context.WithValue(ctx, mirrorTokenKey{}, token)
}

func mirrorToken(ctx context.Context) uint64 {
	token, _ := ctx.Value(mirrorTokenKey{}).(uint64)
	return token
}
