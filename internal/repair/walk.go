package repair

import (
	"context"
	"errors"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// treeFile is a file that a walk found.
type treeFile struct {
	id   eggs.InodeID
	dir  eggs.InodeID // the directory whose policy applies
	path string
	past bool // only a snapshot keeps it
}

// treeWalk visits the files of a tree, including those that snapshots keep and those in removed directories. A file
// that is renamed meanwhile may be visited twice or not at all.
type treeWalk struct {
	c     *client.Client
	visit func(treeFile) error // an error ends the walk
}

// path visits what a path leads to now, and what it led to before.
func (w treeWalk) path(ctx context.Context, path string) error {
	if a, err := w.c.Walk(ctx, path); err == nil && a.ID == eggs.Root {
		return w.dir(ctx, eggs.Root, "/")
	}
	dir, name, err := w.c.NameOf(ctx, path)
	if err != nil {
		return err
	}
	versions, err := w.c.AllVersions(ctx, dir, name)
	if err != nil {
		return err
	}
	exists := false
	for _, v := range versions {
		if v.To == 0 && v.Target.Kind() == eggs.KindSymlink {
			return &eggs.Error{Name: path, Kind: eggs.Invalid, Err: errors.New("it is a symlink: name its target")}
		}
		exists = exists || v.To == 0 || keptIn(dir, v)
	}
	if !exists {
		return &eggs.Error{Name: path, Kind: eggs.NotExist}
	}
	for _, v := range versions {
		if v.To == 0 || keptIn(dir, v) {
			if err := w.entry(ctx, treeFile{id: v.Target, dir: dir, path: path, past: v.To != 0}); err != nil {
				return err
			}
		}
	}
	return nil
}

// keptIn reports whether a past version in dir is what keeps its file or removed directory. Other versions lead to
// something that was renamed, restored or collected.
func keptIn(dir eggs.InodeID, v client.Version) bool {
	switch {
	case v.To == 0 || v.Attr == nil:
		return false
	case v.Target.IsDir():
		return v.Attr.Removed && v.Attr.LastOwner == dir && v.Attr.LastTime == v.From
	}
	return v.Owned
}

func (w treeWalk) entry(ctx context.Context, f treeFile) error {
	switch f.id.Kind() {
	case eggs.KindFile:
		return w.visit(f)
	case eggs.KindSymlink:
		return nil
	}
	return w.dir(ctx, f.id, f.path)
}

// dir visits current entries before past ones, so that a file that is deleted meanwhile is not missed.
func (w treeWalk) dir(ctx context.Context, dir eggs.InodeID, path string) error {
	prefix := strings.TrimSuffix(path, "/") + "/"
	for after, end := uint64(0), false; !end; {
		entries, _, last, err := w.c.ReadDir(ctx, dir, after, page, false)
		if eggs.KindOf(err) == eggs.NotExist {
			break // it is removed, and has only a past
		}
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := w.entry(ctx, treeFile{id: e.Target, dir: dir, path: prefix + e.Name}); err != nil {
				return err
			}
			after = e.Cursor
		}
		end = last
	}
	err := w.c.Past(ctx, dir, func(versions []client.Version) error {
		for _, v := range versions {
			if !keptIn(dir, v) {
				continue
			}
			if err := w.entry(ctx, treeFile{id: v.Target, dir: dir, path: prefix + v.Name, past: true}); err != nil {
				return err
			}
		}
		return nil
	})
	if eggs.KindOf(err) == eggs.NotExist {
		return nil // the collector has taken the directory
	}
	return err
}
