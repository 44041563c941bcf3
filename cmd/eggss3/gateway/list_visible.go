package gateway

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	pastaccess "eggsfs/internal/client/past"
	"eggsfs/internal/model/acl"
)

// visible is a tree in which the directories that a person can't list are empty.
type visible struct {
	tree
	g *Gateway
	// above is the directory in which a prefix that ends with a slash has its name. It need only be searchable.
	above eggs.InodeID
}

// openFor is openAt for a request. A prefix that its person can't list is refused, or a sync would take it for empty.
func (g *Gateway) openFor(ctx context.Context, t tree, bucket eggs.InodeID, q query) (*cursor, error) {
	page := min(q.most+1, listPage)
	if personOf(ctx) == nil {
		return openAt(ctx, t, bucket, q.prefix, q.after, page)
	}
	parts := strings.Split(q.prefix, "/")
	dirs := parts[:len(parts)-1]
	if i := slices.IndexFunc(dirs, func(name string) bool { return eggs.CheckName(name) != nil }); i >= 0 {
		return &cursor{}, nil
	}
	dir, err := g.parent(ctx, bucket, place{dirs: dirs})
	if err == nil {
		err = g.permit(ctx, dir, nil, asLs)
	}
	if unlessGone(err) != nil && !errors.Is(err, eggs.NotDir) {
		return nil, err
	}
	v := &visible{tree: t, g: g}
	c, err := openAt(ctx, v, bucket, q.prefix, q.after, page)
	if len(c.open) > 0 && strings.HasSuffix(q.prefix, "/") {
		v.above = c.open[0].dirs[0]
	}
	return c, err
}

// allowed returns those of some directories that a verb allows. Without the newest it returns none.
func (v *visible) allowed(ctx context.Context, dirs []eggs.InodeID, allows verb) (some []eggs.InodeID, _ error) {
	for i, dir := range dirs {
		switch err := v.g.permit(ctx, dir, nil, allows); {
		case err == nil:
			some = append(some, dir)
		case !isDenial(err) && !isGone(err):
			return nil, err
		case i == 0:
			return nil, nil
		}
	}
	return some, nil
}

func (v *visible) lookupDir(ctx context.Context, dirs []eggs.InodeID, name string) ([]eggs.InodeID, error) {
	dirs, err := v.allowed(ctx, dirs, asCd)
	if len(dirs) == 0 {
		return nil, err
	}
	return v.tree.lookupDir(ctx, dirs, name)
}

func (v *visible) readDir(ctx context.Context, dirs []eggs.InodeID, after string, limit int) ([]found, bool, error) {
	allows := asLs
	if dirs[0] == v.above {
		allows = asCd
	}
	dirs, err := v.allowed(ctx, dirs, allows)
	if len(dirs) == 0 {
		return nil, true, err
	}
	all, end, err := v.tree.readDir(ctx, dirs, after, limit)
	for i := 0; i < len(all) && err == nil; i++ {
		err = v.hide(ctx, &all[i], dirs[0])
	}
	return all, end, err
}

// hide removes from a name in dir the versions that .snapshot would not list, and the checksums of unreadable files.
func (v *visible) hide(ctx context.Context, f *found, dir eggs.InodeID) error {
	p := personOf(ctx)
	if f.attr != nil && !p.may(f.attr, acl.Read) {
		f.attr = withoutXattrs(f.attr)
	}
	if f.versions == nil {
		return nil
	}
	var shown []version
	for _, x := range f.versions {
		var err error
		if isOwn := !x.deleted() && p.owns(x.Attr); !x.Current && !isOwn {
			at := pastaccess.Place{At: max(x.at, x.ended) - 1, Dir: cmp.Or(x.Dir, dir)}
			if x.deleted() { // it shows the name of the version before it
				at.At = x.at - 1
			}
			err = v.g.past.CheckList(ctx, p.Credentials, at)
		}
		if errors.Is(err, eggs.Permission) {
			continue
		} else if err != nil {
			return err
		}
		if !x.deleted() && !p.may(x.Attr, acl.Read) {
			x.Attr = withoutXattrs(x.Attr)
		}
		shown = append(shown, x)
	}
	f.versions, f.object = shown, len(shown) > 0
	return nil
}

func withoutXattrs(a *client.Attr) *client.Attr {
	bare := *a
	bare.Xattrs = nil
	return &bare
}
