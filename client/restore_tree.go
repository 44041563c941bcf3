package client

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/errkind"
)

// versionTree is the undelete.Tree of a key. Its paths are absolute ones in the cluster.
type versionTree struct {
	c *Client
	// lastWalk is that of the last call of Existing, or nil after a change. A search for old versions asks for each
	// ancestor of a path in turn, which would otherwise cost requests in the square of its depth.
	lastWalk atomic.Pointer[recordedWalk]
}

// recordedWalk is a tree that repeats the results of its earlier lookups.
type recordedWalk struct {
	tree
	path    string
	lookups map[recordedName]recordedLookup
}

type recordedName struct {
	dir  eggs.InodeID
	name string
}

type recordedLookup struct {
	entry Entry
	err   error // nil, or of Kind NotExist
}

func (w *recordedWalk) lookup(ctx context.Context, dir eggs.InodeID, name string) (Entry, error) {
	key := recordedName{dir, name}
	if known, ok := w.lookups[key]; ok {
		return known.entry, known.err
	}
	e, err := w.tree.lookup(ctx, dir, name)
	if errkind.IgnoreNotExist(err) == nil {
		w.lookups[key] = recordedLookup{e, err}
	}
	return e, err
}

func (t *versionTree) Resolve(ctx context.Context, path string, at eggs.Time) (string, error) {
	t.lastWalk.Store(nil) // a new search begins
	var in tree = t.c.direct
	if at != 0 {
		in = &timeView{readOnlyView{t.c}, at}
	}
	resolved, err := resolvePath(ctx, in, t.c.root, path)
	if errors.Is(err, history.ErrErased) { // to a restore it is a version that is not kept
		err = &eggs.Error{Kind: eggs.NotExist, Err: history.ErrErased}
	}
	return resolved, err
}

func (t *versionTree) Existing(ctx context.Context, path string) (undelete.Dir, error) {
	w := t.lastWalk.Swap(nil)
	if w == nil || !strings.HasPrefix(w.path, path+"/") {
		w = &recordedWalk{tree: t.c.direct, lookups: map[recordedName]recordedLookup{}}
	}
	w.path = path
	a, err := walk(ctx, w, t.c.root, path)
	t.lastWalk.Store(w)
	if err == nil && !a.ID.IsDir() {
		err = eggs.NotDir
	}
	if err != nil {
		return nil, err
	}
	return t.Dir(a.ID), nil
}

func (t *versionTree) Dir(id eggs.InodeID) undelete.Dir { return &versionDir{versionTree: t, id: id} }

// IsFatal reports false for a quota, which other entries may not meet.
func (t *versionTree) IsFatal(err error) bool {
	return fatal(err) != nil && eggs.KindOf(err) != eggs.Quota
}

// fatal returns err if it would affect other names too, and otherwise nil.
func fatal(err error) error {
	switch eggs.KindOf(err) {
	case eggs.NotExist, eggs.Exist, eggs.Conflict, eggs.Locked, eggs.IsDir, eggs.NotDir, eggs.Invalid, eggs.ReadOnly,
		eggs.InUse, eggs.Loop:
		return nil
	}
	return err
}

// versionDir is a directory of a versionTree.
type versionDir struct {
	*versionTree
	id        eggs.InodeID
	isVirtual bool // a dry run would have restored it
	isCopy    bool // copyDir has created it
	moved     movedVersions
	policies  singleflight.Group // see loadPolicies
}

// versionOf returns the version behind one that a versionDir has listed.
func versionOf(v undelete.Version) Version {
	if own, ok := v.Own.(*Version); ok {
		return *own
	}
	return Version{Name: string(v.Name), Target: v.Target}
}

func listedVersions(versions []Version, current bool) (listed []undelete.Version) {
	for item, v := range ItemsOf(versions, current) {
		listed = append(listed, undelete.Version{Item: item, Own: v})
	}
	return listed
}

func (d *versionDir) Versions(ctx context.Context, name string) ([]undelete.Version, error) {
	versions, err := d.c.AllVersions(ctx, d.id, name)
	return listedVersions(versions, true), errkind.IgnoreNotExist(err) // a directory that has been collected was empty
}

func (d *versionDir) History(ctx context.Context, f func([]undelete.Version) error) (eggs.Time, error) {
	_, err := d.c.HistoryAfter(ctx, d.id, 0, maxVersions, math.MaxInt, func(versions []Version) error {
		if ended := listedVersions(versions, false); len(ended) > 0 {
			return f(ended)
		}
		return nil
	})
	return 0, errkind.IgnoreNotExist(err)
}

// EntriesAt lists the unchanged files only for another directory.
func (d *versionDir) EntriesAt(ctx context.Context, at eggs.Time, into undelete.Dir, f func(undelete.Version) error) (
	isComplete bool, err error,
) {
	target := into.(*versionDir)
	l := &pastListing{versionDir: d, at: at, isCopy: target.id != d.id || target.isVirtual, visit: f}
	if err := l.list(ctx); errkind.IgnoreNotExist(err) != nil { // otherwise it has been collected
		return false, err
	}
	err = CheckComplete(ctx, d.c.At(at), d.id) // last, since versions may expire meanwhile
	if errors.As(err, new(history.IncompleteError)) {
		return false, nil
	}
	return err == nil, err
}

func (d *versionDir) Enter(v undelete.Version, _ eggs.Time) undelete.Dir { return d.Dir(v.Target) }

func (d *versionDir) Moved(ctx context.Context, v undelete.Version) error {
	return d.moved.errorOf(ctx, d.c, d.id, versionOf(v))
}

func (d *versionDir) Names(ctx context.Context, f func(string)) error {
	for e, err := range Entries(ctx, d.c, d.id) {
		if err != nil {
			return err
		}
		f(e.Name)
	}
	return nil
}

func (d *versionDir) Subdirs(ctx context.Context) (names []string, _ error) {
	entries, err := d.c.Subdirectories(ctx, d.id)
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names, err
}

func (d *versionDir) Subdir(ctx context.Context, name string) (undelete.Dir, error) {
	e, err := d.c.direct.lookupName(ctx, d.id, name)
	if err == nil && !e.Target.IsDir() {
		err = eggs.NotDir
	}
	if err != nil {
		return nil, err
	}
	return d.Dir(e.Target), nil
}

func (*versionDir) Close(context.Context) error { return nil }

// VersionTree returns the tree in which to list and restore old versions. The Own of those is a *Version.
func (c *Client) VersionTree() undelete.ClusterTree { return &versionTree{c: c} }
