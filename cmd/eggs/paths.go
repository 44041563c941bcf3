package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
)

// cleanPath fails unless p is absolute. It returns p without empty parts and "." but with "..": after a symlink this is
// the parent of the directory that the symlink leads to, which only the cluster knows.
func cleanPath(p string) (string, error) {
	switch {
	case p == "":
		return "", usageError{errors.New("an empty path: paths are absolute in the file system, as /data/x")}
	case p[0] != '/':
		return "", usageError{fmt.Errorf("%s: paths are absolute in the file system, as /data/x", quoted(p))}
	}
	var names []string
	for name := range strings.SplitSeq(p, "/") {
		if name != "" && name != "." {
			names = append(names, name)
		}
	}
	return "/" + strings.Join(names, "/"), nil
}

// walkTo returns p as cleanPath does, and the attributes of what is there. A symlink at its end is not followed.
func walkTo(ctx context.Context, tree client.API, p string) (string, client.Attr, error) {
	p, err := cleanPath(p)
	if err != nil {
		return "", client.Attr{}, err
	}
	a, err := tree.Walk(ctx, p)
	return p, a, err
}

// eachFile calls f with the file a at p, or with each file below it. Since f may be slow, it looks up each path again,
// and skips those that were removed since their directory was listed.
func eachFile(ctx context.Context, c *client.Client, p string, a client.Attr, f func(string, client.Attr) error) error {
	if a.ID.Kind() == eggs.KindFile {
		return f(p, a)
	}
	return treewalk.Walker{Client: c, Visit: func(e treewalk.Entry) error {
		if e.ID.Kind() != eggs.KindFile {
			return nil
		}
		a, err := c.Walk(ctx, e.Path)
		if err == nil && a.ID.Kind() == eggs.KindFile {
			err = f(e.Path, a)
		}
		return unlessGone(err)
	}}.Below(ctx, a.ID, p)
}

// pathIn is the path of a name in the directory at p.
func pathIn(p, name string) string { return strings.TrimSuffix(p, "/") + "/" + name }

// nameOf returns the name of a path for package eggsfs: without a slash in front, and without "..".
func nameOf(fsys *eggsfs.FS, p string) (string, error) {
	p, err := cleanPath(p)
	if err != nil || p == "/" {
		return ".", err
	}
	up := strings.LastIndex(p+"/", "/../")
	if up < 0 {
		return p[1:], nil
	}
	above, err := fsys.EvalSymlinks(p[:up+len("/..")])
	return path.Join(above, p[up+len("/.."):]), pathError(err)
}

// entryOf is nameOf for what is to be made, moved or removed. It fails for the root and for paths that end with "..".
func entryOf(fsys *eggsfs.FS, p string) (string, error) {
	p, err := cleanPath(p)
	if err != nil {
		return "", err
	}
	if p == "/" || strings.HasSuffix(p, "/..") {
		return "", usageError{fmt.Errorf("%s: this verb needs a name below the root", quoted(p))}
	}
	return nameOf(fsys, p)
}

// destination returns the new name of something that is called name and goes to p: it keeps its name in p if p is a
// directory, or a symlink to one, and becomes p otherwise.
func destination(fsys *eggsfs.FS, p, name string) (string, error) {
	at, err := nameOf(fsys, p)
	if err != nil {
		return "", err
	}
	info, err := fsys.Stat(at)
	switch {
	case err == nil && info.IsDir():
		if err := eggs.CheckName(name); err != nil { // such as that of a symlink to ".."
			return "", errorAt(p, err)
		}
		return strings.TrimPrefix(at+"/"+name, "./"), nil
	case err != nil && eggs.KindOf(err) != eggs.NotExist:
		return "", pathError(err)
	case strings.HasSuffix(p, "/"):
		return "", &eggs.Error{Op: "eggs", Name: p, Kind: eggs.NotDir}
	}
	return entryOf(fsys, p)
}

// attrOf returns the attributes of what a path leads to.
func attrOf(fsys *eggsfs.FS, p string) (client.Attr, error) {
	name, err := nameOf(fsys, p)
	if err != nil {
		return client.Attr{}, err
	}
	info, err := fsys.Stat(name)
	if err != nil {
		return client.Attr{}, pathError(err)
	}
	return *info.Sys().(*client.Attr), nil
}

// orRoot returns the paths of a command line, or "/" if it has none.
func orRoot(paths []string) []string {
	if len(paths) == 0 {
		return []string{"/"}
	}
	return paths
}
