package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
)

// cloneFiles is how many files cp copies concurrently. Each is a few requests that share their commits.
const cloneFiles = 256

func cpCommand(o *options) *cobra.Command {
	var recursive, noReplace bool
	cmd := &cobra.Command{
		Use: "cp FROM… TO", Short: "copy files within the file system", Args: args(cobra.MinimumNArgs(2)),
		Long: `cp copies FROM to TO, or into it if TO is a directory. A copy shares the blocks of its
original, so no content is sent, unless its directory asks for more parity or another storage
class. Each file appears atomically; a file that it replaces becomes a snapshot.

Copies keep permissions, modification times and extended attributes, and belong to you. With -r
it copies directories, symlinks and special files, but no policies or quotas. DIR/. means the
contents of DIR, without DIR itself. Errors are reported, and the copy continues.

` + exitCodes,
		Example: "  eggs cp -r /runs/42/checkpoint /models/best",
		RunE: withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			return o.cloneAll(ctx, c, a[:len(a)-1], a[len(a)-1], recursive, noReplace)
		}),
	}
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "copy directories recursively")
	cmd.Flags().BoolVarP(&noReplace, "no-replace", "n", false, "fail for a file that exists")
	return cmd
}

// cloneAll copies sources to a path: into it if it is a directory, else as it.
func (o *options) cloneAll(
	ctx context.Context, c *client.Client, sources []string, to string, recursive, noReplace bool,
) error {
	ctx, work := newTreeCopy(ctx, o)
	work.files.SetLimit(cloneFiles)
	t := &cloneTree{treeCopy: work, c: c, recursive: recursive, noReplace: noReplace}
	var missing []error
	for _, from := range sources {
		if err := t.source(ctx, from, to, len(sources) > 1); err != nil {
			missing = append(missing, err)
		}
	}
	return t.wait(ctx, len(sources), missing)
}

// cloneTree copies files and directories within the file system.
type cloneTree struct {
	*treeCopy
	c                    *client.Client
	recursive, noReplace bool
}

// source begins the copy of one source. A symlink that is named is followed, one that is found is copied.
func (t *cloneTree) source(ctx context.Context, from, to string, several bool) error {
	fsys := eggsfs.New(t.c).WithContext(ctx)
	a, err := fspath.Attr(fsys, from)
	switch {
	case err != nil:
		return err
	case a.ID.IsDir() && !t.recursive:
		return needsRecursive(from)
	case a.ID.IsDir() && strings.Trim(to, "/") != "":
		to = strings.TrimRight(to, "/") // the slash asks for a directory
	}
	there, err := fspath.Attr(fsys, to)
	into := err == nil && there.ID.IsDir()
	switch {
	case several && !into:
		return cmp.Or(err, errorAt(to, eggs.NotDir))
	case into && a.ID.IsDir() && onlyContent(from):
		if err := t.checkOutside(ctx, from, a.ID, there.ID); err != nil {
			return err
		}
		t.folder(ctx, nil, func(d *copiedDir) (func() error, error) {
			return nil, t.entries(ctx, from, a.ID, target{id: there.ID, path: to, d: d})
		})
		return nil
	}
	at, err := fspath.Destination(fsys, to, path.Base(from))
	if err != nil {
		return err
	}
	parent, err := fspath.Attr(fsys, path.Dir("/"+at))
	if err == nil {
		err = t.checkOutside(ctx, from, a.ID, parent.ID)
	}
	if err != nil {
		return err
	}
	if e, _ := t.c.Lookup(ctx, parent.ID, path.Base(at)); e.Target == a.ID {
		return errorAt(from, eggs.E("", eggs.Invalid, "it cannot be copied to itself"))
	}
	t.entry(ctx, from, &a, path.Base(at), target{id: parent.ID, path: path.Dir("/" + at)})
	return nil
}

// checkOutside fails if dir is a source directory, or below it.
func (t *cloneTree) checkOutside(ctx context.Context, from string, source, dir eggs.InodeID) error {
	for seen := []eggs.InodeID{0}; source.IsDir() && !slices.Contains(seen, dir); {
		if dir == source {
			return errorAt(from, eggs.E("", eggs.Loop, "a directory cannot be copied into itself"))
		}
		a, err := t.c.Stat(ctx, dir)
		if err != nil {
			return errorAt(from, err)
		}
		seen, dir = append(seen, dir), a.Owner
	}
	return nil
}

// entry copies an inode to a name in a directory.
func (t *cloneTree) entry(ctx context.Context, from string, a *client.Attr, name string, to target) {
	o := client.CreateOptions{
		Mode: a.Mode &^ modeSetID(a), UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), Mtime: a.Mtime,
		Special: a.Special, IfAbsent: t.noReplace, Unregistered: true,
	}
	at := fspath.Join(to.path, name)
	switch a.ID.Kind() {
	case eggs.KindDirectory:
		t.folder(ctx, to.d, func(d *copiedDir) (func() error, error) {
			id, err := t.mkdir(ctx, a, to.id, name, o)
			if err != nil {
				return nil, errorAt(at, err)
			}
			return func() error {
				_, err := t.c.SetAttr(ctx, id, client.SetAttr{Mode: &o.Mode, Mtime: &a.Mtime})
				return errorAt(at, err)
			}, t.entries(ctx, from, a.ID, target{id: id, path: at, d: d})
		})
	case eggs.KindSymlink:
		t.file(ctx, to.d, func() error {
			defer t.shown.add(1, 0)
			return errorAt(at, replaceSymlink(ctx, t.c, to.id, name, a.Symlink, o, t.noReplace))
		})
	default:
		t.file(ctx, to.d, func() error { return errorAt(at, t.clone(ctx, a, to.id, name, o)) })
	}
}

// modeSetID returns the bits that a copy loses, since it has another owner.
func modeSetID(a *client.Attr) uint32 {
	if a.ID.IsDir() {
		return 0
	}
	return syscall.S_ISUID | syscall.S_ISGID
}

// mkdir returns the directory that has a name, and creates it if necessary.
func (t *cloneTree) mkdir(
	ctx context.Context, like *client.Attr, dir eggs.InodeID, name string, o client.CreateOptions,
) (eggs.InodeID, error) {
	a, err := t.c.Mkdir(ctx, dir, name, o)
	if errors.Is(err, eggs.Exist) {
		e, err := t.c.Lookup(ctx, dir, name)
		if err == nil && !e.Target.IsDir() {
			err = eggs.NotDir
		}
		return e.Target, err
	}
	for name, value := range like.Xattrs {
		if err == nil {
			err = t.c.SetXattr(ctx, a.ID, name, value, false, false)
		}
	}
	return a.ID, err
}

// entries copies what is in a directory.
func (t *cloneTree) entries(ctx context.Context, from string, id eggs.InodeID, to target) error {
	for all, err := range client.EntryPages(ctx, t.c, id, findPage, true) {
		if err != nil {
			return errorAt(from, fspath.UnlessGone(err))
		}
		for _, folders := range []bool{false, true} { // start the files before descending
			for _, e := range all {
				if e.Attr != nil && e.Target.IsDir() == folders { // else it was removed meanwhile
					t.entry(ctx, fspath.Join(from, e.Name), e.Attr, e.Name, to)
				}
			}
		}
		if t.failed.ended(ctx) {
			break
		}
	}
	return nil
}

func (t *cloneTree) clone(
	ctx context.Context, a *client.Attr, dir eggs.InodeID, name string, o client.CreateOptions,
) error {
	w, err := t.c.CreateCopy(ctx, a, dir, name, o)
	if err != nil {
		return err
	}
	w.SetXattrs(a.Xattrs)
	if _, err = w.Close(ctx); err == nil {
		t.shown.add(1, a.Size)
	}
	return err
}
