package client

import (
	"context"
	"errors"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/undelete"
)

// SnapshotRoot says where the directory of a snapshot or a schedule is now.
type SnapshotRoot struct {
	ID      eggs.InodeID
	Path    string // if it is removed, its last one; IDPath if that is unknown
	Removed bool
}

// IDPath returns "/@ID", which FindSnapshot and AtSnapshot accept in place of the directory's path. Unlike that it is
// never ambiguous.
func (r SnapshotRoot) IDPath() string { return "/@" + r.ID.String() }

// SnapshotRoots finds directories by their ids, even if they have been moved, removed or collected.
func (c *Client) SnapshotRoots(ctx context.Context, ids ...eggs.InodeID) (map[eggs.InodeID]SnapshotRoot, error) {
	all, err := c.snapshotRoots(ctx, ids, false)
	return all, fail("SnapshotRoots", 0, "", err)
}

func (c *Client) snapshotRoots(ctx context.Context, ids []eggs.InodeID, onlyRemoved bool) (
	map[eggs.InodeID]SnapshotRoot, error,
) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	attrs, err := c.StatMany(ctx, ids)
	if err != nil {
		return nil, err
	}
	f := pathFinder{c: c, paths: map[eggs.InodeID]string{c.root: ""}, names: map[listing]map[eggs.InodeID]string{}}
	all := map[eggs.InodeID]SnapshotRoot{}
	for i, a := range attrs {
		r := SnapshotRoot{ID: ids[i], Removed: a.ID == 0 || a.Removed}
		if onlyRemoved && !r.Removed {
			continue
		}
		switch r.Path, err = f.pathOf(ctx, a, 0); {
		case errors.Is(err, eggs.NotExist):
			r.Path = r.IDPath()
		case err != nil:
			return nil, err
		case r.Path == "":
			r.Path = "/"
		}
		all[r.ID] = r
	}
	return all, nil
}

// pathFinder finds the present or last paths of directories. It lists each parent once.
type pathFinder struct {
	c     *Client
	paths map[eggs.InodeID]string
	names map[listing]map[eggs.InodeID]string
}

// listing is the current or the removed subdirectories of a directory.
type listing struct {
	dir     eggs.InodeID
	removed bool
}

// pathOf returns "" for the root. Kind NotExist if a directory has been collected, or is moved meanwhile.
func (f *pathFinder) pathOf(ctx context.Context, a Attr, depth int) (string, error) {
	if p, ok := f.paths[a.ID]; ok {
		return p, nil
	}
	in := listing{a.Owner, a.Removed}
	if a.Removed {
		in.dir = a.LastOwner
	}
	if in.dir == 0 || depth > undelete.MaxDepth {
		return "", eggs.NotExist
	}
	above, ok := f.paths[in.dir]
	if !ok {
		parent, err := f.c.direct.stat(ctx, in.dir)
		if err == nil {
			above, err = f.pathOf(ctx, parent, depth+1)
		}
		if err != nil {
			return "", err
		}
	}
	if f.names[in] == nil {
		names, err := f.list(ctx, in)
		if err != nil {
			return "", err
		}
		f.names[in] = names
	}
	name, ok := f.names[in][a.ID]
	if !ok {
		return "", eggs.NotExist
	}
	f.paths[a.ID] = above + "/" + name
	return f.paths[a.ID], nil
}

func (f *pathFinder) list(ctx context.Context, in listing) (map[eggs.InodeID]string, error) {
	names := map[eggs.InodeID]string{}
	if !in.removed {
		all, err := f.c.subdirNames(ctx, in.dir)
		for _, e := range all {
			names[e.Target] = e.Name
		}
		return names, err
	}
	return names, f.c.Past(ctx, in.dir, func(versions []Version) error {
		for _, v := range versions {
			if v.Attr != nil && v.removedHere(in.dir) {
				names[v.Target] = v.Name
			}
		}
		return nil
	})
}
