package target

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/model/acl"
)

// Local is a Target on this machine. Files are written in the marker, and then moved to their names. It must be closed.
type Local struct {
	Path string

	root, drafts *fsnode.Local
	marker       string
	resumed      bool
}

// Close releases the directory.
func (l *Local) Close() {
	l.root.Close()
	l.drafts.Close()
}

// Begin implements Target.
func (l *Local) Begin(ctx context.Context, marker string) (resumed bool, err error) {
	l.marker = marker
	if err := l.claim(ctx); err != nil {
		return false, fmt.Errorf("restore into %q: %w", l.Path, err)
	}
	return l.resumed, nil
}

func (l *Local) claim(ctx context.Context) (err error) {
	if err := os.Mkdir(l.Path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if l.root, err = new(fsnode.Machine).Open(unix.AT_FDCWD, l.Path, l.Path, unix.O_DIRECTORY); err != nil {
		return err
	}
	var st unix.Stat_t
	l.resumed = unix.Fstatat(l.root.FD, l.marker, &st, unix.AT_SYMLINK_NOFOLLOW) == nil && int(st.Uid) == os.Geteuid()
	root := l.root.File
	if _, err := root.Readdirnames(1); err != io.EOF && !l.resumed {
		return cmp.Or(err, errNotEmpty)
	}
	if err := cmp.Or(root.Chown(os.Geteuid(), -1), root.Chmod(0o700)); err != nil {
		return err
	}
	for _, name := range []string{acl.Access, acl.Default} { // which it may have inherited
		if r, ok := errors.AsType[fsnode.Refusal](l.root.RemoveXattr(ctx, name)); ok && r.Cause != unix.ENOTSUP {
			return os.NewSyscallError("removexattr "+name, r.Cause)
		}
	}
	drafts, created, err := l.root.Mkdir(ctx, l.marker, &fsnode.Attrs{})
	l.drafts, _ = drafts.(*fsnode.Local)
	if err == nil && !created && !l.resumed { // somebody has made it before the directory became private
		return errNotEmpty
	}
	return err
}

// difference returns a Difference for an error that concerns only one entry. op names the step, unless err does.
func difference(op string, err error) error {
	switch e := err.(type) {
	case fsnode.Refusal:
		err = e.Cause
	case *fs.PathError:
		op, err = e.Op, e.Err
	}
	ofOneEntry := []error{
		unix.EPERM, unix.EACCES, unix.ENOTSUP, unix.EINVAL, unix.EILSEQ, unix.ENAMETOOLONG, unix.EMLINK, unix.ENOENT,
		unix.ENOTDIR, unix.EISDIR, unix.EEXIST, unix.E2BIG, unix.ERANGE,
	}
	if slices.Contains(ofOneEntry, err) {
		return Difference(op + ": " + err.Error())
	}
	return os.NewSyscallError(op, err)
}

// at calls f with the directory and the last name of a path. That of the root is ".".
func (l *Local) at(path manifest.Text, f func(dir *fsnode.Local, name string) error) error {
	parent, name := manifest.Split(path)
	dir, err := l.root.Descend(cmp.Or(string(parent), "."), unix.O_DIRECTORY)
	if err != nil {
		return difference("open its directory", err)
	}
	defer dir.Close()
	return f(dir, cmp.Or(name, "."))
}

func attrsOf(e *manifest.Entry) *fsnode.Attrs {
	a := &fsnode.Attrs{
		Kind: e.Type(), Mode: e.Permissions(), UID: e.UID, GID: e.GID, Mtime: time.Unix(0, e.Mtime),
		Symlink: string(e.Target), Xattrs: map[string][]byte{},
	}
	if a.Kind == unix.S_IFCHR || a.Kind == unix.S_IFBLK {
		a.Device = uint64(e.Device)
	}
	for _, x := range e.Xattrs {
		a.Xattrs[string(x.Name)] = x.Value
	}
	return a
}

// setAttrs gives a private inode its attributes.
func setAttrs(ctx context.Context, n fsnode.Inode, want *fsnode.Attrs) error {
	lost, err := fsnode.PreserveOrKeepPrivate(ctx, n, want)
	var all []error
	for _, l := range lost {
		op, cause := "chown", l.Refusal.Cause
		if l.Refusal.Xattr != "" {
			op = fmt.Sprintf("set the attribute %q", l.Refusal.Xattr)
			if cause == unix.ENOSPC { // the inode has no space, whatever the disk has
				cause = unix.E2BIG
			}
		}
		all = append(all, difference(op, cause))
	}
	return combine(append(all, difference("set the attributes", err))...)
}

// Mkdir implements Target. The directory may exist: from an earlier restore, or under a name that differs only in case.
func (l *Local) Mkdir(ctx context.Context, e *manifest.Entry) error {
	return l.at(e.Path, func(dir *fsnode.Local, name string) error {
		made, _, err := dir.Mkdir(ctx, name, &fsnode.Attrs{})
		if err == nil {
			made.Close()
		}
		return difference("mkdir", err)
	})
}

// Has implements Target. It reads a file, since a crash of the machine may have lost its content. It removes what is
// not right, so that Create never has to replace anything. A file has its mtime only if it has all other attributes.
func (l *Local) Has(_ context.Context, e *manifest.Entry) (has bool) {
	_ = l.at(e.Path, func(dir *fsnode.Local, name string) error { // Create meets the same error, and reports it
		n, err := dir.Child(name)
		if err != nil {
			return err
		}
		sameAttrs := n.Attrs().Kind == e.Type() && n.Attrs().Mtime.UnixNano() == e.Mtime
		has = sameAttrs && (!e.IsRegular() || hasSum(n.ProcPath(), e.SHA256))
		n.Close()
		if !has {
			dir.Remove(name)
		}
		return nil
	})
	return has
}

func hasSum(path, sum string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return err == nil && hex.EncodeToString(hash.Sum(nil)) == sum
}

// Create implements Target. It replaces nothing: a file system may take names that differ in case for the same one.
func (l *Local) Create(ctx context.Context, e *manifest.Entry, content io.Reader) error {
	want := attrsOf(e)
	created, err := l.drafts.Create(ctx, "draft", want, nil)
	if err != nil && e.IsRegular() { // no other file could be created either
		return err
	} else if err != nil {
		return difference("create", err)
	}
	d := created.(*fsnode.LocalDraft)
	defer d.Abort()
	if e.IsRegular() {
		if err := cmp.Or(fill(d.Content, content, e.Size), d.Content.End()); err != nil {
			return err
		}
	}
	attrErr := setAttrs(ctx, d, want)
	if err := d.File.Close(); err != nil {
		return err
	}
	return combine(l.at(e.Path, func(dir *fsnode.Local, name string) error {
		return difference("rename", d.MoveTo(dir, name, false))
	}), attrErr)
}

// Link implements Target.
func (l *Local) Link(_ context.Context, from, to *manifest.Entry) error {
	return l.at(to.Path, func(dir *fsnode.Local, name string) error {
		if l.resumed {
			dir.Remove(name) // if it stays, the link fails
		}
		file, err := l.root.Descend(string(from.Path), 0)
		if err != nil {
			return difference("link", err)
		}
		defer file.Close()
		return difference("link", file.AddName(dir, name, false))
	})
}

// FinishDir implements Target.
func (l *Local) FinishDir(ctx context.Context, e *manifest.Entry) error {
	dir, err := l.root.Descend(cmp.Or(string(e.Path), "."), unix.O_DIRECTORY)
	if err != nil {
		return difference("set the attributes", err)
	}
	defer dir.Close()
	if e.Path != "" {
		return setAttrs(ctx, dir, attrsOf(e))
	}
	sync := func() error { return os.NewSyscallError("syncfs", unix.Syncfs(l.root.FD)) }
	if err := sync(); err != nil {
		return err
	}
	return combine(os.RemoveAll(dir.ProcPath()+"/"+l.marker), setAttrs(ctx, dir, attrsOf(e)), sync())
}
