package transfer

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/acl"
)

// Without -r and --preserve, a put or get over a regular file admits nobody new. The copy has that file's group and
// ACL, and of its source's mode only what that file grants. It also has that file's owner, locally only for root.

// replacingMode returns the mode for a copy that has the group and the ACL of the file that it replaces.
func replacingMode(source, replaced uint32) uint32 {
	runnable := replaced & 0o044 >> 2 // who can read a program can run a copy of it
	mode := source & (replaced | runnable | 0o700) & 0o777
	if mode&0o070 == 0 && replaced&0o070 != 0 { // under an empty mask, Linux ignores the entries that deny access
		mode &^= 0o007
	}
	return mode
}

// limited returns the attributes for a copy of a regular file, given what has its name now.
func limited(ctx context.Context, want *attrs, dir node, name string) (*attrs, error) {
	old, err := dir.open(ctx, name)
	if err != nil {
		return want, fspath.UnlessGone(err)
	}
	defer old.close()
	if !old.attrs().isRegular() {
		return want, nil
	}
	a := *want
	a.mode, a.replaces = replacingMode(a.mode, old.attrs().mode), old.attrs()
	return &a, nil
}

// keepAccess changes the options of a new file so that it admits nobody whom old does not. It returns the file's
// extended attributes.
func keepAccess(o *client.CreateOptions, old *attrs) map[string][]byte {
	o.Mode, o.UID, o.GID = replacingMode(o.Mode, old.mode), old.uid, old.gid
	o.Umask, o.NoInherit = 0, true
	return acl.With(nil, accessACL, acl.Of(old.xattrs, accessACL).Chmod(o.Mode))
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

// keepLocalAccess gives f the owner, group and ACL of the regular file at path, if there is one. It returns the part of
// mode with which f admits nobody new.
func keepLocalAccess(f *os.File, path string, mode uint32) (uint32, error) {
	old, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !old.Mode().IsRegular() {
		return mode, nil
	} else if err != nil {
		return 0, err
	}
	mode = replacingMode(mode, uint32(old.Mode().Perm()))
	value, n := make([]byte, xattrLimit), 0
	err = backoff.Uninterrupted(func() (err error) {
		n, err = unix.Lgetxattr(path, accessACL, value)
		return err
	})
	if err != nil && !lacksACL(err) {
		return 0, pathError("getxattr", path, err)
	}
	value = value[:max(n, 0)]
	ids := old.Sys().(*syscall.Stat_t)
	fd, hasGroup := int(f.Fd()), f.Chown(-1, int(ids.Gid)) == nil
	_ = f.Chown(int(ids.Uid), -1) // only root can, whose copy would otherwise lock the owner out
	l, _ := acl.Parse(value)      // one that is too large is dropped below
	if l != nil && hasGroup && unix.Fsetxattr(fd, accessACL, l.Chmod(mode).Encode(), 0) == nil {
		return mode, nil
	}
	if len(value) > 0 {
		mode = WithoutACL(mode, value)
	}
	if !hasGroup { // users move between the group and the others
		both := mode >> 3 & mode & 7
		mode = mode&0o700 | both<<3 | both
	}
	// The directory's default ACL may name users whom the old file does not.
	err = backoff.Uninterrupted(func() error { return unix.Fremovexattr(fd, accessACL) })
	if err != nil && !lacksACL(err) {
		return 0, pathError("removexattr", path, err)
	}
	return mode, nil
}

func lacksACL(err error) bool { return err == unix.ENODATA || err == unix.ENOTSUP }
