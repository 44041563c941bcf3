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
	"eggsfs/internal/model/acl"
	"eggsfs/internal/model/fileattr"
)

// Folder is an open directory of a mount, into which single entries of the same mount are copied. A copy shares its
// blocks, has the attributes of its source as far as the user may set them, and appears atomically.
type Folder struct {
	n    *localNode // nil: a dry run would have created it
	like *attrs     // of its source, if it is new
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
	n, err := (&machine{preserve: true}).open(unix.AT_FDCWD, path, path, 0)
	if err != nil {
		return nil, err
	}
	return &Folder{n: n}, nil
}

// Open opens a subdirectory, and follows no symlink.
func (f *Folder) Open(name string) (*Folder, error) {
	n, err := f.n.child(name)
	if err != nil {
		return nil, err
	}
	if !n.a.isDir() {
		n.close()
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
	return f.n.procPath()
}

// Close closes the directory.
func (f *Folder) Close() {
	if f.n != nil {
		f.n.close()
	}
}

// Copy copies an entry. A directory is copied without its entries, and returned; the caller fills, finishes and closes
// it.
func (f *Folder) Copy(ctx context.Context, o FolderCopy) (c Copied, dir *Folder, err error) {
	from, err := (&machine{preserve: true, source: true}).open(unix.AT_FDCWD, o.From, o.From, unix.O_NOFOLLOW)
	if err != nil {
		return c, nil, err
	}
	defer from.close()
	present, err := f.attrsOf(o.Name)
	if err != nil {
		return c, nil, err
	}
	if from.a.isDir() {
		dir, err = f.copyDir(ctx, from.a, o, present, &c)
		c.WasThere = present != nil && err == nil
		return c, dir, err
	}
	c.Size = from.a.size
	switch {
	case present == nil:
	case present.isDir():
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
func (f *Folder) attrsOf(name string) (*attrs, error) {
	if f.n == nil {
		return nil, nil
	}
	n, err := f.n.child(name)
	if err != nil {
		return nil, fspath.UnlessGone(err)
	}
	defer n.close()
	return &n.a, nil
}

// hasCopy reports whether a name has the content of a file. Size and time do not prove that, since programs set times.
// So it compares the bytes, unless the file has not changed at all.
func (f *Folder) hasCopy(from *localNode, name string, present *attrs) bool {
	a := &from.a
	if a.kind != present.kind || a.size != present.size || a.symlink != present.symlink {
		return false
	}
	if !a.isRegular() || !a.mtime.Equal(present.mtime) {
		return !a.isRegular()
	}
	n, err := from.side.open(f.n.fd, name, name, unix.O_NOFOLLOW)
	if err != nil {
		return false
	}
	defer n.close()
	if n.info.Sys().(*syscall.Stat_t).Ctim == from.info.Sys().(*syscall.Stat_t).Ctim {
		return true
	}
	want, got := sha256.New(), sha256.New()
	_, wantErr := io.Copy(want, io.NewSectionReader(from.f, 0, a.size))
	_, gotErr := io.Copy(got, io.NewSectionReader(n.f, 0, a.size))
	return wantErr == nil && gotErr == nil && bytes.Equal(want.Sum(nil), got.Sum(nil))
}

func (f *Folder) copyDir(ctx context.Context, like attrs, o FolderCopy, present *attrs, c *Copied) (*Folder, error) {
	switch {
	case present != nil && !present.isDir():
		return nil, unix.EEXIST
	case present != nil && o.Name != path.Base(o.From) && !grantsOf(present).Within(grantsOf(&like)):
		return nil, unix.EEXIST // it is no copy that an interrupted restore has left, and would open the entries
	case present == nil && o.DryRun:
		return &Folder{}, nil
	case present == nil:
		if err := backoff.Uninterrupted(func() error { return unix.Mkdirat(f.n.fd, o.Name, 0o700) }); err != nil {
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
	writable.mode |= 0o700
	lost, err := preserve(ctx, dir.n, &writable)
	c.Lacks, dir.like = lost.String(), &like
	return dir, err
}

// Finish gives a directory that Copy has created its final mode and times.
func (f *Folder) Finish(ctx context.Context) error {
	if f.like == nil {
		return nil
	}
	return f.n.setModeAndTimes(ctx, f.n.a.mode&^0o700|f.like.mode&0o700, f.like.atime, f.like.mtime)
}

// copyFile copies anything but a directory. The copy grants no more than replaced, which may be nil.
func (f *Folder) copyFile(ctx context.Context, from *localNode, o FolderCopy, replaced *attrs) (string, error) {
	like, flags := from.a, uint(unix.RENAME_NOREPLACE)
	if replaced != nil {
		flags = 0
	}
	if replaced != nil && replaced.isRegular() && like.isRegular() {
		mode, l := grantsOf(&like).Intersect(grantsOf(replaced))
		like.mode, like.xattrs = mode&(replaced.mode|0o777), acl.With(like.xattrs, accessACL, l)
	}
	created, err := f.n.create(ctx, o.Name, &like, from)
	if err != nil {
		return "", err
	}
	d := created.(*localDraft)
	defer d.abort()
	if like.isRegular() {
		if err := shareContent(ctx, d.f, from.f, like.size); err != nil {
			return "", err
		}
	}
	if like.isRegular() && slices.ContainsFunc(slices.Collect(maps.Keys(like.xattrs)), fileattr.IsStamp) {
		if err := d.reopen(); err != nil { // only a published version has its id
			return "", err
		}
		if like.xattrs, err = o.Restamp(like.xattrs, d.temp); err != nil {
			return "", err
		}
	}
	lost, err := preserve(ctx, d, &like)
	if err = cmp.Or(err, d.f.Close()); err != nil {
		return "", err
	}
	err = backoff.Uninterrupted(func() error { return unix.Renameat2(f.n.fd, d.temp, f.n.fd, o.Name, flags) })
	if err == nil {
		d.temp = ""
	}
	return lost.String(), err
}

// reopen closes a draft, which publishes its content, and opens it for setting attributes.
func (d *localDraft) reopen() error {
	id := d.a.id
	if err := d.f.Close(); err != nil {
		return err
	}
	n, err := d.dir.child(d.temp)
	if err != nil {
		return err
	}
	d.localNode, d.content = n, nil
	if !n.a.isRegular() || n.a.links != 1 || n.a.id.device != id.device { // another user's file must not get them
		return errReplaced
	}
	return nil
}

func grantsOf(a *attrs) acl.Grants {
	return acl.Grants{Mode: a.mode, GID: a.gid, ACL: acl.Of(a.xattrs, accessACL)}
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
