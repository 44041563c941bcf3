package client

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

const (
	// unleasedLookups is how many names a client that leases on demand looks up without the cache. A command on one
	// path usually needs fewer.
	unleasedLookups = 16
	// releaseWait bounds the wait of Close for a node. If that does not respond, the leases expire.
	releaseWait = 100 * time.Millisecond
)

// onDemand is the top metadata layer for Config.LeaseOnDemand. Only lookups start the cache: a walk by ids reads each
// directory once, and would gain nothing from it.
type onDemand struct {
	*leased
	lookups atomic.Int64
}

// hasBegun reports whether the client asks for leases.
func (d *onDemand) hasBegun() bool { return d.lookups.Load() > unleasedLookups }

func (d *onDemand) lookupName(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	if err := ended(ctx); err != nil {
		return Entry{}, err
	}
	d.lookups.Add(1)
	return d.leased.lookupName(ctx, dir, name)
}

func (d *onDemand) stat(ctx context.Context, id eggs.InodeID) (Attr, error) {
	if err := ended(ctx); err != nil {
		return Attr{}, err
	}
	return d.leased.stat(ctx, id)
}

// ended returns the error of a request whose context has ended, or nil. A program that polls for a name relies on that
// error, which a hit in the cache would never return.
func ended(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return rpc.TimeoutError(ctx, false, nil)
}

// readDir notes the listing, so that the lookups of a walk by paths lease directories ahead of it.
func (d *onDemand) readDir(ctx context.Context, dir eggs.InodeID, after uint64, limit int, attrs bool) (
	dirPage, error,
) {
	if err := ended(ctx); err != nil {
		return dirPage{}, err
	}
	page, err := d.leased.readDir(ctx, dir, after, limit, attrs)
	if err == nil && after < eggs.FirstNameHash {
		d.holder.Load().noteListed(dir, page.owner)
	}
	return page, err
}

// close releases the leases, so that the next change does not wait until they expire.
func (d *onDemand) close() error {
	h := d.holder.Load()
	cacheOf(h).Close() // first, so that no lease is trusted any more
	h.mu.Lock()
	nodes := maps.Clone(h.nodes)
	h.mu.Unlock()
	ctx, cancel := context.WithTimeout(d.c.ctx, releaseWait)
	defer cancel()
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() { n.keep(ctx, &wire.KeepLeases{OnlyAnswer: true, Release: true}) })
	}
	all.Wait()
	return d.leased.close()
}

// RefreshUsage reads the directories among attrs again, if they may come from the cache of Config.LeaseOnDemand. Their
// Usage, Retained and Stored change without a recall. A directory that no longer exists gets ID 0, as in StatMany.
func RefreshUsage(ctx context.Context, from API, attrs []Attr) error {
	c, isClient := from.(*Client)
	if !isClient || c.leased == nil {
		return nil
	}
	if d := c.leased.demand; d == nil || !d.hasBegun() {
		return nil
	}
	var at []int
	var dirs []eggs.InodeID
	for i := range attrs {
		if attrs[i].ID.IsDir() {
			at, dirs = append(at, i), append(dirs, attrs[i].ID)
		}
	}
	fresh, err := c.direct.statMany(ctx, dirs)
	if err != nil {
		return fail("RefreshUsage", 0, "", err)
	}
	for n, i := range at {
		attrs[i] = fresh[n]
	}
	return nil
}

// WithFreshUsage is RefreshUsage for one inode. Kind NotExist.
func WithFreshUsage(ctx context.Context, from API, a Attr) (Attr, error) {
	if !a.ID.IsDir() {
		return a, nil
	}
	one := []Attr{a}
	err := RefreshUsage(ctx, from, one)
	if err == nil && one[0].ID == 0 {
		err = fail("RefreshUsage", a.ID, "", eggs.NotExist)
	}
	return one[0], err
}
