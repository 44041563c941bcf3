package transfer

import (
	"cmp"
	"context"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsnode"
)

// cloneFiles is how many files Clone copies concurrently. Each is a few requests that share their commits.
const cloneFiles = 256

// Clone copies files and directories within the file system. The copies share the blocks of their originals.
type Clone struct {
	copier
	Past client.API // the past time or the named snapshot that has the sources; nil: the present tree

	c         *client.Client
	sources   []string
	to        string
	recursive bool
}

// NewClone prepares a copy of sources to a path: into it if it is a directory, else as it.
func NewClone(c *client.Client, sources []string, to string, recursive, noReplace bool) *Clone {
	t := &Clone{c: c, sources: sources, to: to, recursive: recursive}
	t.direction, t.exclusive = t, noReplace
	return t
}

// Run copies, and returns the errors of the sources that could not be started.
func (t *Clone) Run(ctx context.Context, r Reporter) (missing []error) {
	t.Overwrite = true // a copy costs no more than a comparison
	s := &cluster{tree: t.c, c: t.c, preserve: t.Preserve, exclusive: t.exclusive, clones: true}
	s.copies = client.NewCopyBudget()
	return t.run(ctx, r, cloneFiles, s, t.sources, func(from string) (plan, error) {
		return t.resolve(ctx, from, t.to, len(t.sources) > 1)
	})
}

// resolve finds a source and its destination. A symlink that is named is followed, one that is found is copied.
func (t *Clone) resolve(ctx context.Context, from, to string, several bool) (plan, error) {
	fsys := eggsfs.New(t.c).WithContext(ctx)
	a, err := fspath.Attr(eggsfs.NewView(cmp.Or[client.API](t.Past, t.c)).WithContext(ctx), from)
	switch {
	case err != nil:
		return nil, err
	case a.ID.IsDir() && !t.recursive:
		return nil, NeedsRecursive(from)
	case a.ID.IsDir() && strings.Trim(to, "/") != "":
		to = strings.TrimRight(to, "/") // the slash asks for a directory
	}
	there, err := fspath.Attr(fsys, to)
	into := err == nil && there.ID.IsDir()
	t.IntoDir = into
	switch {
	case several && !into:
		return nil, cmp.Or(err, fspath.ErrorAt(to, eggs.NotDir))
	case into && a.ID.IsDir() && OnlyContent(from):
		if err := t.checkOutside(ctx, from, a.ID, there.ID); err != nil {
			return nil, err
		}
		return t.plan(&a, from, there.ID, to, "."), nil
	}
	at, err := fspath.Destination(fsys, to, path.Base(from))
	if err != nil {
		return nil, err
	}
	parent, err := fspath.Attr(fsys, path.Dir("/"+at))
	if err == nil {
		err = t.checkOutside(ctx, from, a.ID, parent.ID)
	}
	if err != nil {
		return nil, err
	}
	if e, _ := t.c.Lookup(ctx, parent.ID, path.Base(at)); t.Past == nil && isSameFile(e.Attr, &a) {
		return nil, fspath.ErrorAt(from, eggs.E("", eggs.Invalid, "it cannot be copied to itself"))
	}
	return t.plan(&a, from, parent.ID, path.Dir("/"+at), path.Base(at)), nil
}

func (t *Clone) plan(source *client.Attr, from string, dir eggs.InodeID, to, name string) plan {
	return func(s *cluster) job {
		sources := *s
		sources.tree = cmp.Or(t.Past, s.tree)
		return job{sources.named(source, from), s.node(&client.Attr{ID: dir}, to), name}
	}
}

// isSameFile reports whether a, which may be nil, is the same version as b, or any version of a file with hard links.
func isSameFile(a, b *client.Attr) bool {
	return a != nil && (a.ID == b.ID || a.Anchor != 0 && a.Anchor == b.Anchor)
}

// checkOutside fails if dir is a source directory, or below it. One of the past does not grow during the copy.
func (t *Clone) checkOutside(ctx context.Context, from string, source, dir eggs.InodeID) error {
	for seen := []eggs.InodeID{0}; t.Past == nil && source.IsDir() && !slices.Contains(seen, dir); {
		if dir == source {
			return fspath.ErrorAt(from, eggs.E("", eggs.Loop, "a directory cannot be copied into itself"))
		}
		a, err := t.c.Stat(ctx, dir)
		if err != nil {
			return fspath.ErrorAt(from, err)
		}
		seen, dir = append(seen, dir), a.Owner
	}
	return nil
}

// plain keeps all but the owner, and the set-id bits that would lend the new owner's rights.
func (*Clone) plain(a fsnode.Attrs) *fsnode.Attrs {
	if !a.IsDir() {
		a.Mode &^= syscall.S_ISUID | syscall.S_ISGID
	}
	a.UID, a.GID = uint32(os.Getuid()), uint32(os.Getgid())
	return &a
}

func (*Clone) isCurrent(_, _ *fsnode.Attrs) bool { return false }
func (*Clone) resolved()                         {}
func (*Clone) began(fsnode.Node)                 {}
func (*Clone) checkSource(fsnode.Node) error     { return nil } // see checkOutside
func (*Clone) errIsDir(path string) error        { return fspath.ErrorAt(path, eggs.IsDir) }
