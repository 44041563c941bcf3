package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// ReadDirByName lists entries with their attributes, in byte order of their names. A directory's name sorts as if it
// ended with a slash, so a recursive walk yields whole paths in byte order. from is the last name of the previous page
// ("sub/" for the directory sub), or "" for the first page. end marks the last page.
//
// The cost of a page does not depend on the size of the directory. For the first page of a large directory the shard
// builds an index, which takes a few seconds per million names.
func (c *Client) ReadDirByName(ctx context.Context, dir eggs.InodeID, from string, limit int) (
	entries []Entry, end bool, err error,
) {
	for {
		page, err := c.queryDir(ctx, &wire.ReadDir{
			Dir: uint64(dir), ByName: true, AfterName: from, Limit: uint32(max(limit, 1)), Attrs: true,
		})
		if err != nil {
			return nil, false, fail("ReadDirByName", dir, "", err)
		}
		if page.GetByName() {
			entries = entriesOf(page.Entries)
			return entries, page.End, fail("ReadDirByName", dir, "", c.fillAttrs(ctx, entries, true))
		}
		if err := c.orderNames(ctx, dir); err != nil {
			return nil, false, fail("ReadDirByName", dir, "", err)
		}
	}
}

// orderNames builds a directory's index by name.
func (c *Client) orderNames(ctx context.Context, dir eggs.InodeID) error {
	for {
		reply, err := c.Shard(ctx, dir.Shard(), &wire.Verb{Verb: &wire.Verb_OrderNames{
			OrderNames: &wire.OrderNames{Dir: uint64(dir)},
		}})
		if eggs.KindOf(err) == eggs.Invalid {
			return errOldProtocol
		}
		if err != nil {
			return err
		}
		r, err := resultOf(reply, 0, (*wire.Result).GetNamesOrdered)
		if err != nil || r.GetEnd() {
			return err
		}
	}
}
