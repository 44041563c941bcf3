package client

import (
	"context"
	"iter"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/wire"
)

// These private methods have types of this package, so package selfservice declares and documents them.

func (p privateMethods) Client() *Client { return p.c }

func (p privateMethods) StallKind() eggs.Kind { return p.c.rpc.StallKind() }

func (privateMethods) ItemsOf(versions []Version, current bool) iter.Seq2[history.Item, *Version] {
	return itemsOf(versions, current)
}

func (p privateMethods) PastAfter(
	ctx context.Context, dir eggs.InodeID, after uint64, limit uint32, f func([]Version) error,
) error {
	return p.c.pastAfter(ctx, dir, after, limit, f)
}

func (p privateMethods) HistoryAfter(
	ctx context.Context, dir eggs.InodeID, after uint64, limit uint32, maxPages int, f func([]Version) error,
) (uint64, error) {
	return p.c.historyAfter(ctx, dir, after, limit, maxPages, f)
}

func (p privateMethods) FreshStat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	a, err := p.c.freshAttr(ctx, id)
	return attrOf(a), err
}

func (p privateMethods) SubdirectoriesAfter(ctx context.Context, dir eggs.InodeID, after uint64, limit uint32) (
	names []string, next uint64, end bool, err error,
) {
	page, err := p.c.queryDir(ctx, &wire.ReadDir{Dir: uint64(dir), After: after, Limit: limit, Dirs: true})
	for _, e := range page.GetEntries() {
		names = append(names, entryOf(e).Name)
	}
	return names, page.GetNext(), page.GetEnd(), fail("Subdirectories", dir, "", err)
}
