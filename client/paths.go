package client

import (
	"context"
	"slices"

	"eggsfs/eggs"
)

// pathsIn returns the paths of a directory's entries. Kind NotExist if the directory is removed.
func (c *Client) pathsIn(ctx context.Context, dir eggs.InodeID) (map[eggs.InodeID]string, error) {
	at, err := c.PathOf(ctx, dir)
	if err != nil {
		return nil, err
	}
	paths := map[eggs.InodeID]string{}
	for e, err := range Entries(ctx, c, dir) {
		if err != nil {
			return paths, err
		}
		paths[e.Target] = at + "/" + e.Name
	}
	return paths, nil
}

// subdirPaths is pathsIn for the directories in dir.
func (c *Client) subdirPaths(ctx context.Context, dir eggs.InodeID) (map[eggs.InodeID]string, error) {
	at, err := c.PathOf(ctx, dir)
	if err != nil {
		return nil, err
	}
	all, err := c.subdirNames(ctx, dir)
	paths := make(map[eggs.InodeID]string, len(all))
	for _, e := range all {
		paths[e.Target] = at + "/" + e.Name
	}
	return paths, err
}

// PathOf returns the path of a directory; that of the root is "". Kind NotExist if it or an ancestor is removed.
func (c *Client) PathOf(ctx context.Context, dir eggs.InodeID) (string, error) {
	at := ""
	for dir != c.root {
		a, err := c.direct.stat(ctx, dir)
		if err == nil && a.Owner == 0 {
			err = eggs.NotExist
		}
		if err != nil {
			return "", err
		}
		all, err := c.subdirNames(ctx, a.Owner)
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(all, func(e Entry) bool { return e.Target == dir })
		if i < 0 {
			return "", eggs.NotExist // it was moved in between
		}
		at, dir = "/"+all[i].Name+at, a.Owner
	}
	return at, nil
}
