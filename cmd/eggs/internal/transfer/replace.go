package transfer

import (
	"context"
	"errors"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/model/acl"
)

// The extended attributes that hold ACLs, on both sides in the format of Linux.
const accessACL, defaultACL = client.AccessACL, client.DefaultACL

// Without -r and --preserve, a put or get over a regular file admits nobody new. The copy has that file's group and
// ACL, and of its source's mode only what that file grants. It also has that file's owner, locally only for root.

// limited returns the attributes for a copy of a regular file, given what has its name now.
func limited(ctx context.Context, want *fsnode.Attrs, dir fsnode.Node, name string) (*fsnode.Attrs, error) {
	old, err := dir.Open(ctx, name)
	if err != nil {
		return want, fspath.UnlessGone(err)
	}
	defer old.Close()
	if !old.Attrs().IsRegular() {
		return want, nil
	}
	a := *want
	a.Mode, a.Replaces = fsnode.ReplacingMode(a.Mode, old.Attrs().Mode), old.Attrs()
	return &a, nil
}

// keepAccess changes the options of a new file so that it admits nobody whom old does not. It returns the file's
// extended attributes.
func keepAccess(o *client.CreateOptions, old *fsnode.Attrs) map[string][]byte {
	o.Mode, o.UID, o.GID = fsnode.ReplacingMode(o.Mode, old.Mode), old.UID, old.GID
	o.Umask, o.NoInherit = 0, true
	return acl.With(nil, accessACL, acl.Of(old.Xattrs, accessACL).Chmod(o.Mode))
}

// CreateOver begins a file in the cluster that admits nobody new if it replaces one. A pipe has no mode of its own, so
// it then keeps that file's. Unlike package eggsfs, CreateOver follows no symlink that has the name.
func CreateOver(
	ctx context.Context, c *client.Client, dir eggs.InodeID, name string, o client.CreateOptions, pipe bool,
) (client.Writer, error) {
	e, err := c.Lookup(ctx, dir, name)
	if err != nil && !errors.Is(err, eggs.NotExist) {
		return nil, err
	}
	if e.Attr == nil || e.Target.Kind() != eggs.KindFile || e.Attr.Special.Valid() {
		return c.Create(ctx, dir, name, o)
	}
	if pipe {
		o.Mode = e.Attr.Mode
	}
	xattrs := keepAccess(&o, new(attrsOf(e.Attr, name)))
	w, err := c.Create(ctx, dir, name, o)
	if err == nil {
		w.SetXattrs(xattrs)
	}
	return w, err
}
