package client

import (
	"context"
	"fmt"
	"strings"

	"eggsfs/eggs"
)

// AtSnapshot returns the snapshot that FindSnapshot finds. Unlike InSnapshot, and like At, it has the paths of the
// whole tree, so absolute symlinks keep their meaning. Its Walk fails with Kind NotExist if a path ends outside the
// snapshot. It needs no Close.
func (c *Client) AtSnapshot(ctx context.Context, path, name string) (API, error) {
	v, err := c.findSnapshot(ctx, path, name)
	if err != nil {
		return nil, fail("AtSnapshot", 0, path, err)
	}
	return v, nil
}

// placedView is a snapshot at the path that its root had when it was found.
type placedView struct {
	*snapshotView
	at    string
	depth int // the number of names in at
}

func (c *Client) place(s NamedSnapshot, at string) *placedView {
	return &placedView{c.InSnapshot(s).(*snapshotView), at, len(split(at))}
}

// Walk finds the inode of a path from the client's root.
func (v *placedView) Walk(ctx context.Context, path string) (Attr, error) {
	steps, err := v.resolve(ctx, path, false)
	if err == nil && len(steps) == 1 {
		steps[0].Attr, err = v.stat(ctx, v.snapshot.Root)
	}
	if err != nil {
		return Attr{}, fail("Walk", 0, path, err)
	}
	return steps[len(steps)-1].Attr, nil
}

// RealPath returns the path without symlinks and ".." of what a path leads to. Callers cannot find that by Walk, which
// fails for the directories above the snapshot.
func (v *placedView) RealPath(ctx context.Context, path string) (string, error) {
	for range maxLinks {
		steps, err := v.resolve(ctx, path, false)
		if err != nil {
			return "", fail("RealPath", 0, path, err)
		}
		last := steps[len(steps)-1]
		if last.ID.Kind() != eggs.KindSymlink {
			return "/" + strings.Join(split(v.at+joinSteps(steps[1:])), "/"), nil
		}
		path = linkedPath(v.at+joinSteps(steps[1:len(steps)-1]), last.Symlink)
	}
	return "", fail("RealPath", 0, path, errTooManyLinks)
}

// linkedPath returns the path that a symlink in a directory leads to.
func linkedPath(dir, target string) string {
	if strings.HasPrefix(target, "/") {
		return target
	}
	return dir + "/" + target
}

// resolve is walkSteps, but its first step is the snapshot's root, of which it has only the ID. It follows a last
// symlink that is outside the snapshot.
func (v *placedView) resolve(ctx context.Context, path string, allowMissing bool) ([]pathStep, error) {
	if !strings.HasPrefix(path, "/") {
		return nil, eggs.Invalid
	}
	if byID := (SnapshotRoot{ID: v.snapshot.Root}).IDPath(); isWithin(path, byID) {
		path = v.at + path[len(byID):]
	}
	for range maxLinks {
		steps, err := walkBy(v.c.root, path, allowMissing, func(steps []pathStep, name string) (Entry, error) {
			return v.step(ctx, steps, name)
		})
		if err != nil {
			return nil, err
		}
		if v.contains(steps) {
			return steps[v.depth:], nil
		}
		last := steps[len(steps)-1]
		if last.ID.Kind() != eggs.KindSymlink {
			return nil, v.errOutside()
		}
		path = linkedPath(joinSteps(steps[1:len(steps)-1]), last.Symlink)
	}
	return nil, errTooManyLinks
}

// contains reports whether a walk ends in the snapshot.
func (v *placedView) contains(steps []pathStep) bool {
	return len(steps) > v.depth && joinSteps(steps[1:v.depth+1]) == v.at
}

func (v *placedView) errOutside() error {
	return eggs.E("", eggs.NotExist, fmt.Sprintf("it leads out of the snapshot %s of %q", v.snapshot.Name, v.at))
}

// step implements stepLookup. The root's ancestors are directories whatever has happened to them, and their IDs are
// placeholders. Other names outside the snapshot are the present ones, since a symlink among them may lead back.
func (v *placedView) step(ctx context.Context, steps []pathStep, name string) (Entry, error) {
	if v.contains(steps) {
		return v.lookup(ctx, steps[len(steps)-1].ID, name)
	}
	path := pathBelow(steps, name)
	if isWithin(v.at, path) {
		return Entry{Target: v.snapshot.Root, Attr: &Attr{ID: v.snapshot.Root}}, nil
	}
	a, err := walk(ctx, v.c.meta, v.c.root, path)
	if k := eggs.KindOf(err); k == eggs.NotExist || k == eggs.NotDir {
		err = v.errOutside()
	}
	return Entry{Target: a.ID, Attr: &a}, err
}
