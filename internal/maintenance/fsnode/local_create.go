package fsnode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/backoff"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/display"
	"eggsfs/internal/model/acl"
)

func (n *Local) Mkdir(_ context.Context, name string, like *Attrs) (Node, bool, error) {
	mode := like.Mode | 0o700 // until all is in it
	if n.Side.Preserve {
		mode = 0o700
	}
	err := backoff.Uninterrupted(func() error { return unix.Mkdirat(n.FD, name, mode) })
	if err != nil && err != unix.EEXIST {
		return nil, false, pathError("mkdir", n.PathOf(name), err)
	}
	open := n.Child
	if err == unix.EEXIST {
		open = n.existing
	}
	dir, openErr := open(name)
	if openErr != nil {
		return nil, false, openErr
	}
	if !dir.a.IsDir() {
		dir.Close()
		return nil, false, pathError("mkdir", dir.a.Path, unix.EEXIST)
	}
	return dir, err == nil, nil
}

// InheritedMode ignores a default ACL, since a plain copy sets the mode with chmod(2).
func (*Local) InheritedMode(_ context.Context, like *Attrs) (uint32, error) {
	return like.Mode, nil
}

func (n *Local) AllowWrites(context.Context) error {
	if n.a.Mode&0o700 == 0o700 || int(n.a.UID) != os.Geteuid() {
		return nil
	}
	return pathError("chmod", n.a.Path, n.chmod(n.a.Mode|0o700))
}

// Remove tries to remove a name that is no directory.
func (n *Local) Remove(name string) {
	_ = backoff.Uninterrupted(func() error { return unix.Unlinkat(n.FD, name, 0) }) // callers report other errors
}

// LocalDraft is a Draft under a temporary name.
type LocalDraft struct {
	*Local
	dir        *Local
	Temp, name string // Temp is "" once it is gone
	like       *Attrs
	Content    *SparseFile // of a regular file
}

func (n *Local) Create(_ context.Context, name string, like *Attrs, _ Node) (Draft, error) {
	d := &LocalDraft{dir: n, Temp: undelete.DraftName(name), name: name, like: like}
	fd, err := d.createTemp()
	if err != nil {
		return nil, err
	}
	if d.Local, err = n.Side.adopt(fd, n.PathOf(name)); err != nil {
		n.Remove(d.Temp)
		return nil, err
	}
	// Only open(2) creates and opens in one step. Another user's file must not get the attributes.
	if a := d.Attrs(); a.Kind != like.Kind || a.Links != 1 || a.Device != like.Device || a.Symlink != like.Symlink {
		d.Abort()
		return nil, fmt.Errorf("%s: another program replaced it while it was created", display.Quote(a.Path))
	}
	if like.IsRegular() {
		d.Content = &SparseFile{File: d.File, everyBlock: n.Side.Preserve}
	}
	return d, nil
}

// createTemp creates and opens the inode.
func (d *LocalDraft) createTemp() (int, error) {
	dir, path, like := d.dir.FD, d.dir.PathOf(d.name), d.like
	switch {
	case like.IsRegular():
		fd, err := openAt(dir, d.Temp, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, 0o600)
		return fd, pathError("open", path, err)
	case like.IsSymlink():
		if err := backoff.Uninterrupted(func() error { return unix.Symlinkat(like.Symlink, dir, d.Temp) }); err != nil {
			return 0, pathError("symlink", path, err)
		}
	default:
		mknod := func() error { return unix.Mknodat(dir, d.Temp, like.Kind|0o600, int(like.Device)) }
		if err := backoff.Uninterrupted(mknod); err != nil {
			return 0, pathError("mknod", path, err)
		}
	}
	fd, err := openAt(dir, d.Temp, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if err != nil {
		d.dir.Remove(d.Temp)
	}
	return fd, pathError("open", path, err)
}

func (d *LocalDraft) Filler() Filler {
	if d.Content == nil {
		return nil
	}
	return d.Content
}

func (d *LocalDraft) SetModeAndTimes(ctx context.Context, mode uint32, atime, mtime time.Time) error {
	if d.Content != nil { // first, since it changes the time and clears the set-id bits
		if err := d.Content.End(); err != nil {
			return err
		}
	}
	return d.Local.SetModeAndTimes(ctx, mode, atime, mtime)
}

func (d *LocalDraft) Publish(ctx context.Context) (_ FileID, err error) {
	if d.like.Replaces != nil {
		if d.like.Mode, err = KeepLocalAccess(d.File, d.a.Path, d.like.Mode); err != nil {
			return FileID{}, err
		}
	}
	if !d.Side.Preserve {
		if err := d.SetModeAndTimes(ctx, d.like.Mode, time.Time{}, d.like.Mtime); err != nil {
			return FileID{}, err
		}
	}
	if err := d.File.Close(); err != nil {
		return FileID{}, err
	}
	return d.a.ID, pathError("get", d.a.Path, d.MoveTo(d.dir, d.name, true))
}

// MoveTo gives a closed draft a name in any directory. Without replace, it fails if the name is taken.
func (d *LocalDraft) MoveTo(dir *Local, name string, replace bool) error {
	err := backoff.Uninterrupted(func() error {
		if !replace {
			err := unix.Renameat2(d.dir.FD, d.Temp, dir.FD, name, unix.RENAME_NOREPLACE)
			if err != unix.EINVAL { // otherwise the flag is unknown, as on NFS, and the kernel has found the name free
				return err
			}
		}
		return unix.Renameat(d.dir.FD, d.Temp, dir.FD, name)
	})
	if err == nil {
		d.Temp = ""
	}
	return err
}

// Reopen closes a draft, which publishes its content, and opens it for setting attributes.
func (d *LocalDraft) Reopen() error {
	id := d.a.ID
	if err := d.File.Close(); err != nil {
		return err
	}
	n, err := d.dir.Child(d.Temp)
	if err != nil {
		return err
	}
	d.Local, d.Content = n, nil
	if !n.a.IsRegular() || n.a.Links != 1 || n.a.ID.Device != id.Device { // another user's file must not get them
		return ErrReplaced
	}
	return nil
}

func (d *LocalDraft) Abort() {
	d.Close()
	if d.Temp != "" {
		d.dir.Remove(d.Temp)
	}
}

// Linker remembers the path of the file instead of a file descriptor, since a tree may have millions of such files.
func (n *Local) Linker(name string, file FileID) LinkFunc {
	side, rel := n.Side, filepath.Join(n.rel, name)
	return func(_ context.Context, to Node, name string) error {
		first, err := side.Root.Descend(rel, 0)
		if err != nil {
			return Refusal{Cause: err}
		}
		defer first.Close()
		if first.a.ID != file {
			return ErrReplaced
		}
		return first.AddName(to.(*Local), name, true)
	}
}

// AddName gives a file another name. With replace, it replaces the file that has that.
func (n *Local) AddName(dir *Local, name string, replace bool) error {
	link := func(name string) error {
		return n.viaProc(func(path string) error {
			return unix.Linkat(unix.AT_FDCWD, path, dir.FD, name, unix.AT_SYMLINK_FOLLOW)
		})
	}
	if err := link(name); err != unix.EEXIST || !replace {
		return refused("", err)
	}
	temp := undelete.DraftName(name)
	if err := link(temp); err != nil {
		return Refusal{Cause: err}
	}
	defer dir.Remove(temp) // rename(2) keeps both names if they are the same file
	err := backoff.Uninterrupted(func() error { return unix.Renameat(dir.FD, temp, dir.FD, name) })
	return pathError("get", dir.PathOf(name), err)
}

// Descend opens a relative path with O_PATH, and follows no symlink in it. flags are 0 or O_DIRECTORY.
func (n *Local) Descend(rel string, flags int) (*Local, error) {
	fd := n.FD
	for name := range strings.SplitSeq(rel, "/") {
		next, err := openAt(fd, name, flags|unix.O_PATH|unix.O_NOFOLLOW, 0)
		if fd != n.FD {
			unix.Close(fd)
		}
		if err != nil {
			return nil, err
		}
		fd = next
	}
	return new(Machine).adopt(fd, n.PathOf(rel))
}

// ReplacingMode returns the mode for a copy that has the group and the ACL of the file that it replaces.
func ReplacingMode(source, replaced uint32) uint32 {
	runnable := replaced & 0o044 >> 2 // who can read a program can run a copy of it
	mode := source & (replaced | runnable | 0o700) & 0o777
	if mode&0o070 == 0 && replaced&0o070 != 0 { // under an empty mask, Linux ignores the entries that deny access
		mode &^= 0o007
	}
	return mode
}

// KeepLocalAccess gives f the owner, group and ACL of the regular file at path, if there is one. It returns the part of
// mode with which f admits nobody new.
func KeepLocalAccess(f *os.File, path string, mode uint32) (uint32, error) {
	old, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !old.Mode().IsRegular() {
		return mode, nil
	} else if err != nil {
		return 0, err
	}
	mode = ReplacingMode(mode, uint32(old.Mode().Perm()))
	value, n := make([]byte, xattrLimit), 0
	err = backoff.Uninterrupted(func() (err error) {
		n, err = unix.Lgetxattr(path, acl.Access, value)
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
	if l != nil && hasGroup && unix.Fsetxattr(fd, acl.Access, l.Chmod(mode).Encode(), 0) == nil {
		return mode, nil
	}
	if len(value) > 0 {
		mode = WithoutACL(mode, value)
	}
	if !hasGroup { // users move between the group and the others
		mode = withoutGroup(mode)
	}
	// The directory's default ACL may name users whom the old file does not.
	err = backoff.Uninterrupted(func() error { return unix.Fremovexattr(fd, acl.Access) })
	if err != nil && !lacksACL(err) {
		return 0, pathError("removexattr", path, err)
	}
	return mode, nil
}

func lacksACL(err error) bool { return err == unix.ENODATA || err == unix.ENOTSUP }
