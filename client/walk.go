package client

import (
	"context"
	"errors"
	"strings"

	"eggsfs/eggs"
)

// maxLinks is how many symlinks a path may lead through, as on Linux.
const maxLinks = 40

var errTooManyLinks = eggs.E("", eggs.Loop, "too many symlinks")

// Walk finds the inode of an absolute path. Symlinks on the way are followed, a last one is not. Kinds NotExist,
// NotDir, Loop.
func (c *Client) Walk(ctx context.Context, path string) (Attr, error) {
	return walk(ctx, c.meta, c.root, path)
}

// tree is the current tree or a snapshot, as a walk needs it.
type tree interface {
	stat(ctx context.Context, id eggs.InodeID) (Attr, error)
	lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error)
}

func walk(ctx context.Context, c tree, root eggs.InodeID, path string) (Attr, error) {
	if !strings.HasPrefix(path, "/") {
		return Attr{}, fail("Walk", 0, path, eggs.Invalid)
	}
	steps, err := walkSteps(ctx, c, root, path, false)
	if err != nil {
		return Attr{}, fail("Walk", 0, path, err)
	}
	return steps[len(steps)-1].Attr, nil
}

// resolvePath returns the equivalent path without intermediate symlinks and without "..". A component that does not
// exist, or is not a directory, is treated as a directory, since it may have been one.
func resolvePath(ctx context.Context, c tree, root eggs.InodeID, path string) (string, error) {
	steps, err := walkSteps(ctx, c, root, path, true)
	if err != nil {
		return "", err
	}
	return joinSteps(steps[1:]), nil
}

// joinSteps returns the absolute path that has the names of some steps.
func joinSteps(steps []pathStep) string {
	names := make([]string, len(steps))
	for i, s := range steps {
		names[i] = s.name
	}
	return "/" + strings.Join(names, "/")
}

// pathStep is a component of a path and its target. It has no ID if the name does not exist.
type pathStep struct {
	name string
	Attr
}

// walkSteps resolves a path from the root, and returns its components. With allowMissing it continues below names that
// do not exist.
func walkSteps(ctx context.Context, c tree, root eggs.InodeID, path string, allowMissing bool) ([]pathStep, error) {
	steps, err := walkBy(root, path, allowMissing, func(steps []pathStep, name string) (Entry, error) {
		return c.lookup(ctx, steps[len(steps)-1].ID, name)
	})
	if len(steps) == 1 {
		steps[0].Attr, err = c.stat(ctx, root)
	}
	return steps, err
}

// stepLookup finds a name in the last directory of a path.
type stepLookup func(steps []pathStep, name string) (Entry, error)

// walkBy is walkSteps for lookups that depend on the path. The first step has only the root's ID.
func walkBy(root eggs.InodeID, path string, allowMissing bool, lookup stepLookup) ([]pathStep, error) {
	steps := []pathStep{{ID: root}}
	todo := strings.Split(path, "/")
	links := 0
	for len(todo) > 0 {
		name := todo[0]
		todo = todo[1:]
		here := steps[len(steps)-1]
		switch {
		case name == "":
			continue
		case !here.ID.IsDir() && !allowMissing:
			return nil, eggs.NotDir
		case name == ".":
			continue
		case name == "..":
			steps = steps[:max(len(steps)-1, 1)]
			continue
		case !here.ID.IsDir():
			steps = append(steps, pathStep{name: name})
			continue
		}
		e, err := lookup(steps, name)
		if allowMissing && errors.Is(err, eggs.NotExist) {
			steps = append(steps, pathStep{name: name})
			continue
		}
		if err != nil {
			return nil, err
		}
		if e.Target.Kind() == eggs.KindSymlink && namesFollow(todo) {
			if links++; links > maxLinks {
				return nil, errTooManyLinks
			}
			if strings.HasPrefix(e.Attr.Symlink, "/") {
				steps = steps[:1]
			}
			todo = append(strings.Split(e.Attr.Symlink, "/"), todo...)
			continue
		}
		steps = append(steps, pathStep{name, *e.Attr})
	}
	return steps, nil
}

// namesFollow reports whether more names follow. A symlink that a name follows is not the last.
func namesFollow(todo []string) bool {
	for _, n := range todo {
		if n != "" && n != "." {
			return true
		}
	}
	return false
}
