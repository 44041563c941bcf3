package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/errkind"
)

const (
	// maxRenames is how many renames within a directory are followed in its history. Each costs two queries.
	maxRenames = 16
	// maxSuccessors is how many versions Locate follows before it looks into the directory of the last one. Each costs
	// a query.
	maxSuccessors = 1024
	// maxSearches is how often Locate looks for a file that keeps moving or changing.
	maxSearches = 8
	// maxRecordDelay is how long Locate waits for a file to record its move, which may take a second request of the
	// client that has moved it. It is longer than a failover.
	maxRecordDelay = 5 * time.Second
)

// Location is the result of Locate.
type Location struct {
	Dir  eggs.InodeID
	Name string
	Attr *Attr // of the current version; nil: the file was not found
	// Removed says that the file was removed or replaced. Otherwise it may have a name although it was not found.
	Removed bool
}

// Locate finds a file that no longer has a name. known is one of its versions, and isVersion recognizes them.
//
// The history of the name shows renames within the directory. After a move, the newest version records its directory,
// which is listed unless the file has kept its name. That record is only a hint, and ends with the version. So if it
// does not lead to the file, Locate searches the nearest directories.
func (c *Client) Locate(
	ctx context.Context, dir eggs.InodeID, name string, known eggs.InodeID, isVersion func(*Attr) bool,
) (Location, error) {
	versions, err := c.versionsFromLast(ctx, dir, name, isVersion)
	if err != nil {
		return Location{}, err
	}
	last := Version{Name: name, Target: known}
	if len(versions) > 0 {
		last = versions[0]
	}
	switch {
	case last.Attr != nil && last.To == 0:
		return Location{Dir: dir, Name: last.Name, Attr: last.Attr}, nil
	case last.Owned && !last.changed && last.Anchor == 0:
		return Location{Removed: true}, nil
	}
	if found, err := c.followMove(ctx, dir, last, isVersion); found.Attr != nil || err != nil {
		return found, err
	}
	return c.searchNearby(ctx, dir, isVersion)
}

// followMove finds a file whose last version in dir is known.
func (c *Client) followMove(ctx context.Context, dir eggs.InodeID, last Version, isVersion func(*Attr) bool) (
	Location, error,
) {
	var searched fileRecord
	for range maxSearches {
		newest, err := c.followSuccessors(ctx, cmp.Or(searched.id, last.Target), isVersion)
		if err != nil || newest.dir == 0 || newest == searched {
			return Location{}, err
		}
		wasMoved := !last.Owned && last.Anchor == 0
		if wasMoved && newest.dir == dir && newest.ctime < last.To {
			if newest, err = c.awaitRecord(ctx, newest, isVersion); err != nil || newest.dir == dir {
				return Location{}, err
			}
		}
		searched = newest
		isFile := func(a *Attr) bool { return cmp.Or(a.First, a.ID) == newest.first }
		found, err := c.findIn(ctx, newest.dir, last.Name, isFile)
		if found.Attr != nil || err != nil {
			return found, err
		}
	}
	return Location{}, nil
}

// awaitRecord waits for a record that is older than its file's move to change. It returns the old one if none follows.
func (c *Client) awaitRecord(ctx context.Context, old fileRecord, isVersion func(*Attr) bool) (fileRecord, error) {
	for start, pause := time.Now(), time.Millisecond; time.Since(start) < maxRecordDelay; pause *= 2 {
		if !backoff.Sleep(ctx, min(pause, maxRecordDelay/10)) {
			return old, fail("Locate", old.id, "", ctx.Err())
		}
		now, err := c.followSuccessors(ctx, old.id, isVersion)
		if now.dir != old.dir || err != nil {
			return cmp.Or(now, old), err
		}
	}
	return old, nil
}

// fileRecord is what a version says about the place of its file. A rename changes ctime.
type fileRecord struct {
	id, first, dir eggs.InodeID
	ctime          eggs.Time
}

// followSuccessors returns the record of the newest version that it reaches from id, or the zero value if id has been
// collected. It bypasses the cache.
func (c *Client) followSuccessors(ctx context.Context, id eggs.InodeID, isVersion func(*Attr) bool) (
	newest fileRecord, _ error,
) {
	for range maxSuccessors {
		stored, err := c.statStored(ctx, id)
		a := attrOf(stored)
		if err != nil || a.ID == 0 || a.Transient || !isVersion(&a) {
			return newest, err
		}
		dir := cmp.Or(stored.Anchor, stored.Home, stored.Dir)
		newest = fileRecord{a.ID, cmp.Or(a.First, a.ID), eggs.InodeID(dir), a.Ctime}
		if id = eggs.InodeID(stored.Successor); id == 0 {
			break
		}
	}
	return newest, nil
}

// findIn finds a file in a directory or an anchor. It tries a likely name before it lists the others.
func (c *Client) findIn(ctx context.Context, dir eggs.InodeID, likely string, isFile func(*Attr) bool) (
	Location, error,
) {
	e, err := c.Lookup(ctx, dir, likely)
	if errkind.IgnoreNotExist(err) != nil {
		return Location{}, err
	}
	if e.Attr != nil && isFile(e.Attr) {
		return Location{Dir: dir, Name: likely, Attr: e.Attr}, nil
	}
	for page, err := range EntryPages(ctx, c, dir, entriesPage, true) {
		if err != nil {
			return Location{}, errkind.IgnoreNotExist(err)
		}
		if i := slices.IndexFunc(page, func(e Entry) bool { return e.Attr != nil && isFile(e.Attr) }); i >= 0 {
			return Location{Dir: dir, Name: page[i].Name, Attr: page[i].Attr}, nil
		}
	}
	return Location{}, nil
}

// Overwritten reports whether a mount has truncated and replaced the write-once file with that first version, which had
// a name. It follows renames within the directory, and so also finds a replacement that has been renamed or removed.
func (c *Client) Overwritten(ctx context.Context, dir eggs.InodeID, name string, first eggs.InodeID) (bool, error) {
	versions, err := c.versionsFromLast(ctx, dir, name, func(a *Attr) bool { return cmp.Or(a.First, a.ID) == first })
	if len(versions) == 0 {
		return false, err
	}
	originOf := func(a *Attr) eggs.InodeID { return a.Versioning.History.Of(a.ID).Origin }
	return slices.ContainsFunc(versions[1:], func(v Version) bool {
		return v.Attr != nil && !v.Unfinished() && originOf(v.Attr) == originOf(versions[0].Attr)
	}), nil
}

// versionsFromLast returns the last version that a file had in a directory, and the later ones of that name. It follows
// renames from name on, and returns nothing if it loses track of the file.
func (c *Client) versionsFromLast(ctx context.Context, dir eggs.InodeID, name string, isVersion func(*Attr) bool) (
	[]Version, error,
) {
	isOfFile := func(v Version) bool { return v.Attr != nil && !v.Unfinished() && isVersion(v.Attr) }
	for range maxRenames {
		versions, err := c.edgesSince(ctx, dir, name, 0)
		last := len(versions) - 1
		for last >= 0 && !isOfFile(versions[last]) {
			last--
		}
		if last < 0 {
			return nil, errkind.IgnoreNotExist(err)
		}
		if versions[last].renamedTo == "" {
			return versions[last:], nil
		}
		name = versions[last].renamedTo
	}
	return nil, nil
}
