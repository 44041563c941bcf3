package transfer

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/fileattr"
)

// Folder is an open directory of a mount, into which single entries of the same mount are copied. A copy shares its
// blocks, has the attributes of its source as far as the user may set them, and appears atomically.
type Folder struct {
	n    *fsnode.Local // nil: a dry run would have created it
	like *fsnode.Attrs // of its source, if it is new
}

// FolderCopy is a request to copy an entry into a Folder.
type FolderCopy struct {
	From    string // its path
	Name    string // of the copy
	Replace bool   // otherwise another file with that name causes EEXIST
	DryRun  bool
	LinkTo  *CopiedFile // makes the name a hard link of that file if possible; may be nil
	// Restamp moves the S3 gateway's stamps among the source's attributes to the closed file that has a name.
	Restamp func(xattrs map[string][]byte, name string) (map[string][]byte, error)
}

// Copied describes the source of a copy.
type Copied struct {
	Size     int64
	WasThere bool   // the name has a directory or the same file, so nothing was copied
	IsLinked bool   // the name is a hard link of FolderCopy.LinkTo
	Lacks    string // the attributes that the copy does not have
}

// OpenFolder opens a directory.
func OpenFolder(path string) (*Folder, error) {
	n, err := (&fsnode.Machine{Preserve: true}).Open(unix.AT_FDCWD, path, path, 0)
	if err != nil {
		return nil, err
	}
	return &Folder{n: n}, nil
}

// Open opens a subdirectory, and follows no symlink.
func (f *Folder) Open(name string) (*Folder, error) {
	n, err := f.n.Child(name)
	if err != nil {
		return nil, err
	}
	if !n.Attrs().IsDir() {
		n.Close()
		return nil, unix.ENOTDIR
	}
	return &Folder{n: n}, nil
}

// Handle returns a path that leads to the directory even if another user renames it. It is "" if the directory
// does not exist.
func (f *Folder) Handle() string {
	if f.n == nil {
		return ""
	}
	return f.n.ProcPath()
}

// Close closes the directory.
func (f *Folder) Close() { f.n.Close() }

// Copy copies an entry. A directory is copied without its entries, and returned; the caller fills, finishes and closes
// it.
func (f *Folder) Copy(ctx context.Context, o FolderCopy) (c Copied, dir *Folder, err error) {
	from, err := (&fsnode.Machine{Preserve: true, Source: true}).Open(unix.AT_FDCWD, o.From, o.From, unix.O_NOFOLLOW)
	if err != nil {
		return c, nil, err
	}
	defer from.Close()
	present, err := f.attrsOf(o.Name)
	if err != nil {
		return c, nil, err
	}
	if from.Attrs().IsDir() {
		dir, err = f.copyDir(ctx, *from.Attrs(), o, present, &c)
		c.WasThere = present != nil && err == nil
		return c, dir, err
	}
	c.Size = from.Attrs().Size
	switch {
	case present == nil:
	case present.IsDir():
		return c, nil, unix.EISDIR
	case f.hasCopy(from, o.Name, present):
		c.WasThere = true
		return c, nil, nil
	case !o.Replace:
		return c, nil, unix.EEXIST
	}
	if !o.DryRun && o.LinkTo != nil {
		c.IsLinked = f.link(o.LinkTo, o.Name, present) == nil // otherwise the copy meets any error that matters
	}
	if !o.DryRun && !c.IsLinked {
		c.Lacks, err = f.copyFile(ctx, from, o, present)
	}
	return c, nil, err
}

// attrsOf returns the attributes of an entry, or nil if the name is free.
func (f *Folder) attrsOf(name string) (*fsnode.Attrs, error) {
	if f.n == nil {
		return nil, nil
	}
	n, err := f.n.Child(name)
	if err != nil {
		return nil, fspath.UnlessGone(err)
	}
	defer n.Close()
	return n.Attrs(), nil
}

// hasCopy reports whether a name has the content of a file. Size and time do not prove that, since programs set times.
// So it compares the bytes, unless the file has not changed at all.
func (f *Folder) hasCopy(from *fsnode.Local, name string, present *fsnode.Attrs) bool {
	a := from.Attrs()
	if a.Kind != present.Kind || a.Size != present.Size || a.Symlink != present.Symlink {
		return false
	}
	if !a.IsRegular() || !a.Mtime.Equal(present.Mtime) {
		return !a.IsRegular()
	}
	n, err := from.Side.Open(f.n.FD, name, name, unix.O_NOFOLLOW)
	if err != nil {
		return false
	}
	defer n.Close()
	if n.Info.Sys().(*syscall.Stat_t).Ctim == from.Info.Sys().(*syscall.Stat_t).Ctim {
		return true
	}
	want, got := sha256.New(), sha256.New()
	_, wantErr := io.Copy(want, io.NewSectionReader(from.File, 0, a.Size))
	_, gotErr := io.Copy(got, io.NewSectionReader(n.File, 0, a.Size))
	return wantErr == nil && gotErr == nil && bytes.Equal(want.Sum(nil), got.Sum(nil))
}

func (f *Folder) copyDir(
	ctx context.Context, like fsnode.Attrs, o FolderCopy, present *fsnode.Attrs, c *Copied,
) (*Folder, error) {
	switch {
	case present != nil && !present.IsDir():
		return nil, unix.EEXIST
	case present != nil && o.Name != path.Base(o.From) && !grantsOf(present).Within(grantsOf(&like)):
		return nil, unix.EEXIST // it is no copy that an interrupted restore has left, and would open the entries
	case present == nil && o.DryRun:
		return &Folder{}, nil
	case present == nil:
		if err := backoff.Uninterrupted(func() error { return unix.Mkdirat(f.n.FD, o.Name, 0o700) }); err != nil {
			return nil, err
		}
	}
	dir, err := f.Open(o.Name)
	if err != nil {
		return nil, err
	}
	if present != nil {
		return dir, nil
	}
	// Already now, since the repetition of an interrupted restore leaves the directory as it is.
	writable := like
	writable.Mode |= 0o700
	lost, err := fsnode.Preserve(ctx, dir.n, &writable)
	c.Lacks, dir.like = lost.String(), &like
	return dir, err
}

// Finish gives a directory that Copy has created its final mode and times.
func (f *Folder) Finish(ctx context.Context) error {
	if f.like == nil {
		return nil
	}
	return f.n.SetModeAndTimes(ctx, f.n.Attrs().Mode&^0o700|f.like.Mode&0o700, f.like.Atime, f.like.Mtime)
}

// copyFile copies anything but a directory. The copy grants no more than replaced, which may be nil.
func (f *Folder) copyFile(
	ctx context.Context, from *fsnode.Local, o FolderCopy, replaced *fsnode.Attrs,
) (string, error) {
	like := *from.Attrs()
	if replaced != nil && replaced.IsRegular() && like.IsRegular() {
		mode, l := grantsOf(&like).Intersect(grantsOf(replaced))
		like.Mode, like.Xattrs = mode&(replaced.Mode|0o777), acl.With(like.Xattrs, accessACL, l)
	}
	created, err := f.n.Create(ctx, o.Name, &like, from)
	if err != nil {
		return "", err
	}
	d := created.(*fsnode.LocalDraft)
	defer d.Abort()
	if like.IsRegular() {
		if err := shareContent(ctx, d.File, from.File, like.Size); err != nil {
			return "", err
		}
	}
	if like.IsRegular() && slices.ContainsFunc(slices.Collect(maps.Keys(like.Xattrs)), fileattr.IsStamp) {
		if err := d.Reopen(); err != nil { // only a published version has its id
			return "", err
		}
		if like.Xattrs, err = o.Restamp(like.Xattrs, d.Temp); err != nil {
			return "", err
		}
	}
	lost, err := fsnode.Preserve(ctx, d, &like)
	if err = cmp.Or(err, d.File.Close()); err != nil {
		return "", err
	}
	return lost.String(), d.MoveTo(f.n, o.Name, replaced != nil)
}

func grantsOf(a *fsnode.Attrs) acl.Grants {
	return acl.Grants{Mode: a.Mode, GID: a.GID, ACL: acl.Of(a.Xattrs, accessACL)}
}

// shareContent copies by copy_file_range(2), for which a mount shares blocks.
func shareContent(ctx context.Context, to, from *os.File, size int64) error {
	const step = 1 << 30 // bytes between checks for Ctrl-C
	for size > 0 {
		n, err := unix.CopyFileRange(int(from.Fd()), nil, int(to.Fd()), nil, int(min(size, step)), 0)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return err
		case n == 0:
			return io.ErrUnexpectedEOF
		}
		size -= int64(n)
	}
	return nil
}
