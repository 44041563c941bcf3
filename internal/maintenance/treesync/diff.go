package treesync

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/spill"
)

// Limits of a walk. Each directory that is being read holds a page of each tree.
const (
	parallelDirs = 16
	pageEntries  = 1000
)

// Tree is a directory with its contents, or a single file. The zero value is a tree that does not exist.
type Tree struct {
	View client.API
	Root eggs.InodeID
}

// DiffOptions are the optional settings of Diff.
type DiffOptions struct {
	Spill spill.Config
	// Descend reports whether anything may differ below a directory that both trees have at the same path. nil: always.
	// It is called concurrently.
	Descend func(dir eggs.InodeID) bool
	// Foreign says that the trees are in different clusters, where equal ids mean nothing. Every path that both have is
	// Modified, and none is Renamed.
	Foreign bool
	// Force lists files that are Modified even if both trees have the same inode there.
	Force []string
}

// Diff compares two trees of one cluster. It ignores access and change times, the modification times of directories,
// and policies. Kind Stale if a snapshot is removed before it has been read. The result is valid until ctx ends.
func Diff(ctx context.Context, from, to Tree, o DiffOptions) (*Changes, error) {
	temp := spill.New(ctx, o.Spill)
	d := &differ{
		from: from, to: to, descend: o.Descend, temp: temp,
		result: temp.Strings(), left: temp.Strings(), arrived: temp.Strings(), dirs: temp.Strings(),
		foreign: o.Foreign, forced: withAncestors(o.Force),
	}
	defer func() { d.left.Close(); d.arrived.Close(); d.dirs.Close() }()
	err := d.walk(ctx)
	if err == nil {
		d.pairRenames()
		err = temp.Err()
	}
	if err != nil {
		d.result.Close()
		return nil, err
	}
	return &Changes{source: to, temp: temp, sorted: d.result}, nil
}

// differ is the state of one Diff.
type differ struct {
	from, to Tree
	descend  func(eggs.InodeID) bool
	temp     *spill.Dir
	foreign  bool
	forced   map[string]bool // the paths of DiffOptions.Force, and the directories above them

	mu            sync.Mutex
	result        *spill.Strings
	left, arrived *spill.Strings // changes, each after the id of its old or of its new inode
	dirs          *spill.Strings // the changes whose directories are on the next level
}

func (d *differ) walk(ctx context.Context) error {
	var roots [2]*client.Attr
	for i, t := range []Tree{d.from, d.to} {
		if t.Root != 0 {
			a, err := t.View.Stat(ctx, t.Root)
			if err != nil {
				return err
			}
			roots[i] = &a
		}
	}
	d.compare(&Change{}, "", roots[0], roots[1])
	for d.dirs.Len() > 0 {
		level := d.dirs
		d.dirs = d.temp.Strings()
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelDirs)
		for record := range level.Sorted() {
			if ctx.Err() != nil {
				break
			}
			g.Go(func() error { return d.mergeListings(ctx, decode(record)) })
		}
		err := g.Wait()
		level.Close()
		if err = cmp.Or(err, d.temp.Err()); err != nil {
			return err
		}
	}
	return nil
}

// mergeListings compares the entries of the old and the new directory of a change.
func (d *differ) mergeListings(ctx context.Context, dir Change) error {
	from, to := listing{view: d.from.View, dir: dir.Old.ID}, listing{view: d.to.View, dir: dir.New.ID}
	for {
		if err := cmp.Or(from.fill(ctx), to.fill(ctx)); err != nil {
			return err
		}
		var order int
		switch {
		case len(from.page) == 0 && len(to.page) == 0:
			return nil
		case len(from.page) == 0:
			order = 1
		case len(to.page) == 0:
			order = -1
		default:
			order = byCursor(from.page[0], to.page[0])
		}
		var was, is client.Entry
		if order <= 0 {
			was, from.page = from.page[0], from.page[1:]
		}
		if order >= 0 {
			is, to.page = to.page[0], to.page[1:]
		}
		d.compare(&dir, cmp.Or(was.Name, is.Name), was.Attr, is.Attr)
	}
}

// listing reads a directory in the order of byCursor. Directory 0 is empty.
type listing struct {
	view  client.API
	dir   eggs.InodeID
	page  []client.Entry // what is left of it
	after uint64
	end   bool
}

// fill reads the next page if the current one is used up.
func (l *listing) fill(ctx context.Context) (err error) {
	if len(l.page) > 0 || l.end || l.dir == 0 {
		return nil
	}
	l.page, _, l.end, err = l.view.ReadDir(ctx, l.dir, l.after, pageEntries, true)
	if l.end = l.end || len(l.page) == 0; len(l.page) > 0 {
		slices.SortFunc(l.page, byCursor)
		l.after = l.page[len(l.page)-1].Cursor
	}
	return err
}

func byCursor(a, b client.Entry) int {
	return cmp.Or(cmp.Compare(a.Cursor, b.Cursor), strings.Compare(a.Name, b.Name))
}

// compare records the change of a name in a directory. was and is are nil where the name does not exist.
func (d *differ) compare(dir *Change, name string, was, is *client.Attr) {
	c := Change{Old: nodeOf(was, dir.Old.ID), New: nodeOf(is, dir.New.ID)}
	switch {
	case was == nil && is == nil: // in a live view it was removed after the listing
		return
	case was == nil:
		c.Kind = Added
	case is == nil:
		c.Kind, c.displaced = Removed, dir.displaced
	case was.ID.IsDir() != is.ID.IsDir():
		d.record(Change{Kind: Removed, Path: join(dir.Path, name), Old: c.Old, displaced: true})
		c.Kind, c.Old = Added, Node{}
	case was.ID != is.ID || d.foreign || len(d.forced) > 0 && !is.ID.IsDir() && d.forced[join(dir.Path, name)]:
		c.Kind = Modified
	case !sameAttrs(was, is):
		c.Kind = Attributes
	case is.ID.IsDir() || c.New.Linked:
		c.Kind = unchanged
	default:
		return
	}
	c.Path = join(dir.Path, name)
	d.record(c)
}

func nodeOf(a *client.Attr, parent eggs.InodeID) Node {
	if a == nil {
		return Node{}
	}
	return Node{ID: a.ID, Size: a.Size, Linked: namesOf(a) > 1, parent: parent, digest: digestOf(a)}
}

func (d *differ) record(c Change) {
	record, descend := c.encode(), c.IsDir() && d.mustDescend(&c)
	d.mu.Lock()
	defer d.mu.Unlock()
	if descend {
		d.dirs.Add(record)
	}
	if c.Old.ID == c.New.ID || d.foreign || d.from.Root == 0 || d.to.Root == 0 || c.Path == "" {
		d.result.Add(record)
		return
	}
	if c.Old.ID != 0 {
		d.left.Add(idKey(c.Old.ID) + record)
	}
	if c.New.ID != 0 {
		d.arrived.Add(idKey(c.New.ID) + record)
	}
}

// mustDescend decides whether the directories of a change are listed.
func (d *differ) mustDescend(c *Change) bool {
	return c.Old.ID != c.New.ID || d.foreign || d.forced[c.Path] || d.descend == nil || d.descend(c.New.ID)
}

// withAncestors returns the set of some paths and of all directories above them.
func withAncestors(paths []string) map[string]bool {
	set := map[string]bool{}
	for _, p := range paths {
		for ; !set[p]; p = p[:max(strings.LastIndexByte(p, '/'), 0)] {
			set[p] = true
		}
	}
	return set
}

// pairRenames moves the changes of left and arrived to the result. Names of one file are paired in path order.
func (d *differ) pairRenames() {
	nextLeft, stop := iter.Pull(d.left.Sorted())
	defer stop()
	left, more := nextLeft()
	finishLeft := func(c Change) {
		if c.Kind == Removed { // any other is also among arrived
			d.result.Add(c.encode())
		}
		left, more = nextLeft()
	}
	for arrived := range d.arrived.Sorted() {
		for more && idAt(left) < idAt(arrived) {
			finishLeft(decode(left[idBytes:]))
		}
		if !more || idAt(left) != idAt(arrived) {
			d.result.Add(arrived[idBytes:])
			continue
		}
		from, to := decode(left[idBytes:]), decode(arrived[idBytes:])
		to.Implied = from.Old == to.New && to.Old.ID == 0 && baseName(from.Path) == baseName(to.Path)
		to.Kind, to.OldPath, from.NewPath = Renamed, from.Path, to.Path
		d.result.Add(to.encode())
		finishLeft(from)
	}
	for more {
		finishLeft(decode(left[idBytes:]))
	}
}
