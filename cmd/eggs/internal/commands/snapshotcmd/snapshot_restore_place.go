package snapshotcmd

import (
	"context"
	"errors"
	"path"
	"strings"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/wire"
)

// livePlace is the place in the present tree that corresponds to a path in a snapshot.
type livePlace struct {
	path     string       // "" if the last path of a removed root is unknown
	rootPath string       // of the snapshot's root
	dir      eggs.InodeID // the last directory that exists above it; for "/" the root
	dirPath  string
	missing  []string     // the names below dir that lead to its parent
	blocked  bool         // the first of them exists, and is not a directory
	name     string       // "" for "/"
	present  *client.Attr // nil: there is nothing
}

// locate finds the place of a path of FindSnapshot. It follows no symlink.
func locate(ctx context.Context, c *client.Client, s client.NamedSnapshot, below string) (livePlace, error) {
	roots, err := c.SnapshotRoots(ctx, s.Root)
	root := roots[s.Root]
	if err != nil || root.Removed && root.Path == root.IDPath() {
		return livePlace{}, err
	}
	if root.Path == root.IDPath() {
		return livePlace{}, eggs.E("", eggs.Conflict, "the snapshot's directory is being moved: try again")
	}
	at := livePlace{path: path.Join(root.Path, below), rootPath: root.Path, dir: c.Root(), dirPath: "/"}
	if at.path == "/" {
		a, err := c.Stat(ctx, at.dir)
		at.present = &a
		return at, err
	}
	names := strings.Split(at.path[1:], "/")
	at.missing, at.name = names[:len(names)-1], names[len(names)-1]
	for _, name := range names {
		e, err := c.Lookup(ctx, at.dir, name)
		switch {
		case errors.Is(err, eggs.NotExist):
			return at, nil
		case err != nil:
			return at, err
		case len(at.missing) == 0:
			at.present = e.Attr
		case !e.Target.IsDir():
			at.blocked = true
			return at, nil
		default:
			at.dir, at.dirPath, at.missing = e.Target, path.Join(at.dirPath, name), at.missing[1:]
		}
	}
	return at, nil
}

func (at *livePlace) isDir() bool { return at.present != nil && at.present.ID.IsDir() }

// nearestDir returns the nearest existing directory at or above the place.
func (at *livePlace) nearestDir() eggs.InodeID {
	if at.isDir() {
		return at.present.ID
	}
	return at.dir
}

func (at *livePlace) nearestDirPath() string {
	if at.isDir() {
		return at.path
	}
	return at.dirPath
}

// treeIn returns what a snapshot of nearestDir has at the place.
func (at *livePlace) treeIn(ctx context.Context, c *client.Client, s client.NamedSnapshot) (treesync.Tree, error) {
	switch {
	case at.isDir():
		return treeIn(ctx, c, s, "/")
	case len(at.missing) > 0:
		return treesync.Tree{}, nil
	}
	return treeIn(ctx, c, s, "/"+at.name)
}

// checkParents fails unless a restore can create the missing directories above the place.
func (at *livePlace) checkParents(p string) error {
	if at.path == "" {
		return cli.Plain(cli.Quoted(p)+": its last path is unknown: give --to DIR", eggs.NotExist)
	}
	if len(at.missing) == 0 {
		return nil
	}
	switch first := path.Join(at.dirPath, at.missing[0]); {
	case at.blocked:
		return cli.WithAdvice(cli.ErrorAt(first, eggs.NotDir), "restore this path itself, or give --to DIR")
	case !cli.IsAtOrBelow(first, at.rootPath):
		return cli.WithAdvice(cli.ErrorAt(first, eggs.NotExist),
			"it is not in the snapshot: create it, or give --to DIR")
	}
	return nil
}

// createParents creates the missing directories above the place as a snapshot has them, and returns the last.
func (at *livePlace) createParents(
	ctx context.Context, c *client.Client, view client.API, note func(treesync.PolicyDifference),
) (eggs.InodeID, error) {
	dir, p := at.dir, at.dirPath
	for _, name := range at.missing {
		p = path.Join(p, name)
		like, err := view.Walk(ctx, path.Join("/", strings.TrimPrefix(p, at.rootPath)))
		if err == nil {
			dir, err = treesync.MakeDir(ctx, c, dir, name, &like)
		}
		if err != nil {
			return 0, cli.ErrorAt(p, err)
		}
		for _, d := range treesync.UncopiedLimits(p, like.Policies) {
			note(d)
		}
	}
	return dir, nil
}

// undeleteRoot gives a snapshot's removed root its last path again, if that is free. A new directory there would have
// neither its snapshots nor its schedule.
func undeleteRoot(ctx context.Context, c *client.Client, s client.NamedSnapshot) error {
	root, err := c.Stat(ctx, s.Root)
	if err != nil || !root.Removed || root.IsVolume() {
		return err
	}
	at, err := locate(ctx, c, s, "/")
	if err != nil || at.path == "" || at.present != nil || len(at.missing) > 0 {
		return err
	}
	_, err = c.CDC(ctx, &wire.CdcRequest{Op: &wire.CdcRequest_ResurrectDirectory{
		ResurrectDirectory: &wire.ResurrectDirectory{Target: uint64(s.Root), Dir: uint64(at.dir), Name: at.name},
	}})
	return err
}
