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
	// copies allows restoring the entries of a removed directory into the one that has its name now. Without it that
	// fails with errNameReused.
	copies bool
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

// IsFatal lets the command line name each entry that exceeds a quota. Restore ends at the first, as it always has.
func (t *versionTree) IsFatal(err error) bool {
	return fatal(err) != nil && (!t.copies || eggs.KindOf(err) != eggs.Quota)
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

// EntriesAt also lists the subdirectories that were not there at that time, since they may have been moved.
func (d *versionDir) EntriesAt(ctx context.Context, at eggs.Time, f func(undelete.Version) error) error {
	var subdirs []Entry
	links := map[string]bool{} // a linked file can change without an edge of its name
	for e, err := range Entries(ctx, d.c, d.id) {
		if errkind.IgnoreNotExist(err) != nil { // otherwise it is removed
			return err
		}
		if e.Target.IsDir() {
			subdirs = append(subdirs, e)
		} else if e.Anchor != 0 {
			links[e.Name] = true
		}
	}
	err := d.c.Past(ctx, d.id, func(edges []Version) error {
		delete(links, edges[0].Name)
		return d.visitAt(ctx, edges, at, f)
	})
	if errkind.IgnoreNotExist(err) != nil {
		return err
	}
	for name := range links {
		edges, err := d.c.edgesSince(ctx, d.id, name, at)
		if err == nil {
			err = d.visitAt(ctx, edges, at, f)
		}
		if err != nil {
			return err
		}
	}
	for _, e := range subdirs {
		if err := f(listedVersions([]Version{{Name: e.Name, Target: e.Target}}, true)[0]); err != nil {
			return err
		}
	}
	return nil
}

// visitAt calls f with the version that a name with some edges had at a time, unless it still has that.
func (d *versionDir) visitAt(
	ctx context.Context, edges []Version, at eggs.Time, f func(undelete.Version) error,
) error {
	find := func(versions []Version) (undelete.Version, bool) {
		for item, v := range ItemsOf(versions, true) {
			if !v.Unfinished() && item.IsOf(at) {
				return undelete.Version{Item: item, Own: v}, true
			}
		}
		return undelete.Version{}, false
	}
	v, ok := find(edges)
	if link := versionOf(v); ok && link.Anchor != 0 {
		var err error
		if edges, err = d.c.withLinkedVersions(ctx, edges, at); err != nil {
			return err
		}
		if then, ok := find(edges); ok {
			v = then
		} else { // the content of that time has been collected
			v.Own = &Version{Name: link.Name, Target: link.Target, Anchor: link.Anchor, To: at + 1, Shared: true}
		}
	}
	if !ok || isNow(edges[len(edges)-1], versionOf(v)) {
		return nil
	}
	return f(v)
}

// isNow reports whether a name whose last version is last has the target of v.
func isNow(last, v Version) bool { return last.To == 0 && last.Target == v.Target && !v.Shared }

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

// keepsVersions reports whether a removed directory has retained versions.
func (c *Client) keepsVersions(ctx context.Context, v Version) (some bool, err error) {
	if v.Attr == nil {
		return false, nil
	}
	enough := errors.New("there is one")
	err = c.Past(ctx, v.Target, func([]Version) error {
		some = true
		return enough
	})
	if some || errors.Is(err, eggs.NotExist) {
		err = nil
	}
	return some, err
}

// VersionTree returns the tree in which to list and restore old versions. The Own of those is a *Version.
func (c *Client) VersionTree() undelete.ClusterTree { return &versionTree{c: c, copies: true} }
