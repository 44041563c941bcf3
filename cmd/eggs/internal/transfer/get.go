package transfer

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsnode"
)

// Get copies files and directories out of the file system.
type Get struct {
	copier
	fsys      *eggsfs.FS
	tree      client.API
	sources   []string
	local     string
	recursive bool
	into      destinations
	root      *fsnode.Local // the directory in which the copies of the sources are created
}

// NewGet prepares a copy of sources to local: into it if it is a directory, else as it. tree is that of fsys.
func NewGet(fsys *eggsfs.FS, tree client.API, sources []string, local string, recursive bool) (*Get, error) {
	st, err := os.Stat(local)
	into := err == nil && st.IsDir()
	if err != nil && len(sources) > 1 {
		return nil, err
	}
	if !into && len(sources) > 1 {
		return nil, &fs.PathError{Op: "get", Path: local, Err: syscall.ENOTDIR}
	}
	t := &Get{fsys: fsys, tree: tree, sources: sources, local: local, recursive: recursive}
	t.direction, t.IntoDir = t, into
	return t, nil
}

// Run copies, and returns the errors of the sources that could not be started.
func (t *Get) Run(ctx context.Context, r Reporter) (missing []error) {
	defer func() { t.root.Close() }()
	return t.run(ctx, r, copyFiles, &cluster{tree: t.tree}, t.sources, t.resolve)
}

// resolve finds a source and its destination.
func (t *Get) resolve(p string) (plan, error) {
	a, err := fspath.Attr(t.fsys, p) // a symlink that is named is followed, one that is found is copied
	switch {
	case err != nil:
		return nil, fspath.ErrorAt(p, err)
	case !a.ID.IsDir():
		t.Progress.Want(1, a.Size)
	case !t.recursive:
		return nil, fspath.ErrorAt(p, eggs.E("eggs get", eggs.IsDir, "give -r to copy it"))
	default:
		t.Progress.Want(a.Usage.Files, a.Usage.Bytes)
	}
	dir, name := t.local, path.Base(p)
	switch {
	case t.IntoDir && a.ID.IsDir() && OnlyContent(p):
		name = "."
	case t.IntoDir:
	case a.ID.IsDir():
		dir, name = filepath.Split(filepath.Clean(t.local))
	default:
		dir, name = filepath.Split(t.local)
	}
	if err := t.openRoot(cmp.Or(dir, ".")); err != nil && a.ID.IsDir() {
		return nil, &fs.PathError{Op: "mkdir", Path: t.local, Err: cmp.Or(errors.Unwrap(err), err)}
	} else if err != nil {
		return nil, &fs.PathError{Op: "open", Path: t.local, Err: cmp.Or(errors.Unwrap(err), err)}
	}
	return func(s *cluster) job {
		root := *t.root
		if s.verifies {
			root.Side = &fsnode.Machine{Preserve: t.Preserve, Verifies: true}
		}
		return job{s.named(&a, p), &root, name}
	}, nil
}

// openRoot opens root, which is the same for all sources. A symlink on the command line is followed.
func (t *Get) openRoot(dir string) (err error) {
	if t.root == nil {
		side := &fsnode.Machine{Preserve: t.Preserve, AwaitDir: t.AwaitDir}
		t.root, err = side.Open(unix.AT_FDCWD, dir, dir, 0)
		side.Root = t.root
	}
	return err
}

// plain keeps the modification time, and the permissions that don't depend on an ACL.
func (*Get) plain(a fsnode.Attrs) *fsnode.Attrs {
	if a.IsSpecial() {
		return nil
	}
	a.Mode = fsnode.WithoutACL(plainMode(&a), a.Xattrs[accessACL])
	return &a
}

func (*Get) isCurrent(have, want *fsnode.Attrs) bool {
	return have.Size == want.Size && sameTime(have.Mtime, want.Mtime)
}

func (t *Get) resolved() {
	if len(t.Exclude) == 0 { // the usage of a directory includes those
		t.Progress.Counted()
	}
}

func (t *Get) began(dir fsnode.Node) { t.into.addLocal(dir.(*fsnode.Local).Info) }

func (*Get) errIsDir(path string) error {
	return &fs.PathError{Op: "get", Path: path, Err: syscall.EISDIR}
}

func (t *Get) checkSource(dir fsnode.Node) error {
	if t.into.has(dir.(*clusterNode).stored.ID) {
		return fspath.ErrorAt(dir.Attrs().Path, eggs.E("", eggs.Loop, "left out, since the copy goes there"))
	}
	return nil
}

// sameTime reports whether a local file has the time t, as far as its file system keeps it: FAT has even seconds.
func sameTime(local, t time.Time) bool {
	steps := []time.Duration{1, 100, time.Microsecond, 10 * time.Millisecond, time.Second, 2 * time.Second}
	return slices.ContainsFunc(steps, func(step time.Duration) bool { return local.Equal(t.Truncate(step)) })
}
