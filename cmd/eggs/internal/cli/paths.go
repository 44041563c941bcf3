package cli

import (
	"context"
	"errors"
	"path"
	"strings"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treewalk"
)

// WalkTo returns p as fspath.Clean does, and the attributes of what is there. A symlink at its end is not followed.
func WalkTo(ctx context.Context, tree client.API, p string) (string, client.Attr, error) {
	p, err := fspath.Clean(p)
	if err != nil {
		return "", client.Attr{}, err
	}
	a, err := tree.Walk(ctx, p)
	if err == nil {
		a, err = client.WithFreshUsage(ctx, tree, a)
	}
	return p, a, err
}

// EachFile calls f with the file a at p, or with each file below it. Since f may be slow, it looks up each name again,
// and skips those that were removed since their directory was listed. It does not resolve paths again: a directory may
// have been replaced by a symlink.
func EachFile(ctx context.Context, c *client.Client, p string, a client.Attr, f func(string, client.Attr) error) error {
	if a.ID.Kind() == eggs.KindFile {
		return f(p, a)
	}
	return treewalk.Walker{Client: c, Visit: func(e treewalk.Entry) error {
		return VisitFile(ctx, c, e, f)
	}}.Below(ctx, a.ID, p)
}

// VisitFile calls f for the file that has an entry's name now, if there is one.
func VisitFile(ctx context.Context, c *client.Client, e treewalk.Entry, f func(string, client.Attr) error) error {
	if e.ID.Kind() != eggs.KindFile {
		return nil
	}
	now, err := c.Lookup(ctx, e.Dir, path.Base(e.Path))
	if err == nil && now.Attr.ID.Kind() == eggs.KindFile {
		err = f(e.Path, *now.Attr)
	}
	return fspath.UnlessGone(err)
}

// OrRoot returns the paths of a command line, or "/" if it has none.
func OrRoot(paths []string) []string {
	if len(paths) == 0 {
		return []string{"/"}
	}
	return paths
}

func IsAtOrBelow(p, top string) bool {
	return strings.HasPrefix(p+"/", strings.TrimSuffix(top, "/")+"/")
}

// ExistingDir returns the directory that a path leads to now.
func ExistingDir(ctx context.Context, c *client.Client, p string) (eggs.InodeID, error) {
	a, err := fspath.Attr(eggsfs.New(c).WithContext(ctx), p)
	if err == nil && !a.ID.IsDir() {
		err = ErrorAt(p, eggs.NotDir)
	}
	return a.ID, err
}

// EntryAt returns the directory that the last name of a path is in, and that name.
func EntryAt(ctx context.Context, c *client.Client, p string) (eggs.InodeID, string, error) {
	fsys := eggsfs.New(c).WithContext(ctx)
	name, err := fspath.EntryName(fsys, p)
	if err != nil {
		return 0, "", err
	}
	parent := path.Dir("/" + name)
	dir, err := fspath.Attr(fsys, parent)
	if err == nil && !dir.ID.IsDir() {
		err = ErrorAt(parent, eggs.NotDir)
	}
	return dir.ID, path.Base(name), err
}

// NewEntryAt is EntryAt for an entry that is to be created.
func NewEntryAt(ctx context.Context, c *client.Client, p string) (eggs.InodeID, string, error) {
	dir, name, err := EntryAt(ctx, c, p)
	if err == nil {
		err = ErrorAt(p, fspath.CheckNewIn(ctx, c, dir, name))
	}
	return dir, name, err
}

// VolumeAt returns the volume whose root has a path. It does not follow a symlink at the end.
func VolumeAt(ctx context.Context, c *client.Client, p string) (eggs.InodeID, error) {
	p, a, err := WalkTo(ctx, c, p)
	switch {
	case errors.Is(err, eggs.NotExist):
		return 0, WithAdvice(err, "there is no such volume; 'eggs volume make PATH' creates one")
	case err == nil && !a.IsVolume():
		return 0, WithAdvice(ErrorAt(p, eggs.Invalid), "it is not the root of a volume; see 'eggs volume list'")
	}
	return a.ID, err
}
