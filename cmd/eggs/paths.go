package main

import (
	"context"
	"path"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
)

// walkTo returns p as fspath.Clean does, and the attributes of what is there. A symlink at its end is not followed.
func walkTo(ctx context.Context, tree client.API, p string) (string, client.Attr, error) {
	p, err := fspath.Clean(p)
	if err != nil {
		return "", client.Attr{}, err
	}
	a, err := tree.Walk(ctx, p)
	return p, a, err
}

// eachFile calls f with the file a at p, or with each file below it. Since f may be slow, it looks up each name again,
// and skips those that were removed since their directory was listed. It does not resolve paths again: a directory may
// have been replaced by a symlink.
func eachFile(ctx context.Context, c *client.Client, p string, a client.Attr, f func(string, client.Attr) error) error {
	if a.ID.Kind() == eggs.KindFile {
		return f(p, a)
	}
	return treewalk.Walker{Client: c, Visit: func(e treewalk.Entry) error {
		return visitFile(ctx, c, e, f)
	}}.Below(ctx, a.ID, p)
}

// visitFile calls f for the file that has an entry's name now, if there is one.
func visitFile(ctx context.Context, c *client.Client, e treewalk.Entry, f func(string, client.Attr) error) error {
	if e.ID.Kind() != eggs.KindFile {
		return nil
	}
	now, err := c.Lookup(ctx, e.Dir, path.Base(e.Path))
	if err == nil && now.Attr.ID.Kind() == eggs.KindFile {
		err = f(e.Path, *now.Attr)
	}
	return fspath.UnlessGone(err)
}

// orRoot returns the paths of a command line, or "/" if it has none.
func orRoot(paths []string) []string {
	if len(paths) == 0 {
		return []string{"/"}
	}
	return paths
}
