package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/model/acl"
)

// Local is a Target on this machine. Files are written in the marker, and then moved to their names. It must be closed.
type Local struct {
	Path string

	root, drafts *os.File
	marker       string
	resumed      bool
}

// Close releases the directory.
func (l *Local) Close() {
	l.root.Close()
	l.drafts.Close()
}

// pathIn returns a short path for a name in an open directory, however deep that is.
func pathIn(dir int, name string) string { return fmt.Sprintf("/proc/self/fd/%d/%s", dir, name) }

// Begin implements Target.
func (l *Local) Begin(_ context.Context, marker string) (resumed bool, err error) {
	l.marker = marker
	l.resumed, err = l.claim()
	if err != nil {
		return false, fmt.Errorf("restore into %q: %w", l.Path, err)
	}
	return l.resumed, nil
}

func (l *Local) claim() (resumed bool, err error) {
	if err := os.Mkdir(l.Path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return false, err
	}
	if l.root, err = os.OpenFile(l.Path, os.O_RDONLY|unix.O_DIRECTORY, 0); err != nil {
		return false, err
	}
	root := int(l.root.Fd())
	var st unix.Stat_t
	resumed = unix.Fstatat(root, l.marker, &st, unix.AT_SYMLINK_NOFOLLOW) == nil && int(st.Uid) == os.Geteuid()
	if _, err := l.root.Readdirnames(1); err != io.EOF && !resumed {
		return false, cmp.Or(err, errNotEmpty)
	}
	if err := cmp.Or(l.root.Chown(os.Geteuid(), -1), l.root.Chmod(0o700)); err != nil {
		return false, err
	}
	for _, name := range []string{acl.Access, acl.Default} { // which it may have inherited
		if err := unix.Fremovexattr(root, name); err != nil && err != unix.ENODATA && err != unix.ENOTSUP {
			return false, os.NewSyscallError("removexattr "+name, err)
		}
	}
	if !resumed {
		if err := unix.Mkdirat(root, l.marker, 0o700); err != nil {
			return false, os.NewSyscallError("mkdir", err)
		}
	}
	l.drafts, err = os.OpenFile(pathIn(root, l.marker), os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	return resumed, err
}

// call makes a system call. An error that concerns only one entry becomes a Difference.
func call(op string, f func() error) error {
	err := backoff.Uninterrupted(f)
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
func (l *Local) at(path manifest.Text, f func(dir int, name string) error) error {
	root, names := int(l.root.Fd()), strings.Split(string(path), "/")
	dir := root
	release := func() {
		if dir != root {
			unix.Close(dir)
		}
	}
	defer release()
	for _, name := range names[:len(names)-1] {
		var next int
		if err := call("open its directory", func() (err error) {
			next, err = unix.Openat(dir, name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
			return err
		}); err != nil {
			return err
		}
		release()
		dir = next
	}
	return f(dir, cmp.Or(names[len(names)-1], "."))
}

func lstat(dir int, name string) (st unix.Stat_t, err error) {
	err = backoff.Uninterrupted(func() error { return unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW) })
	return st, err
}

func isDir(dir int, name string) bool {
	st, err := lstat(dir, name)
	return err == nil && st.Mode&unix.S_IFMT == unix.S_IFDIR
}

// Mkdir implements Target.
func (l *Local) Mkdir(_ context.Context, e *manifest.Entry) error {
	return l.at(e.Path, func(dir int, name string) error {
		err := call("mkdir", func() error { return unix.Mkdirat(dir, name, 0o700) })
		if err != nil && isDir(dir, name) { // from an earlier restore, or under a name that differs only in case
			return nil
		}
		return err
	})
}

// Has implements Target. It reads a file, since a crash of the machine may have lost its content. It removes what is
// not right, so that Create never has to replace anything.
func (l *Local) Has(_ context.Context, e *manifest.Entry) (has bool) {
	_ = l.at(e.Path, func(dir int, name string) error { // Create meets the same error, and reports it
		st, err := lstat(dir, name)
		if err != nil {
			return err
		}
		has = st.Mode&unix.S_IFMT == e.Type() && st.Mtim.Nano() == e.Mtime
		if has && e.IsRegular() {
			has = hasSum(pathIn(dir, name), e.SHA256)
		}
		if has {
			return nil
		}
		return unix.Unlinkat(dir, name, 0)
	})
	return has
}

// Create implements Target.
func (l *Local) Create(_ context.Context, e *manifest.Entry, content io.Reader) (err error) {
	drafts, draft := int(l.drafts.Fd()), rand.Text()
	switch {
	case e.IsRegular():
		err = writeFile(drafts, draft, content, e.Size)
	case e.IsSymlink():
		err = call("symlink", func() error { return unix.Symlinkat(string(e.Target), drafts, draft) })
	default:
		err = call("mknod", func() error { return unix.Mknodat(drafts, draft, e.Type()|0o600, int(e.Device)) })
	}
	var attrErr error
	if err == nil {
		attrErr = setLocalAttrs(drafts, draft, e)
		err = l.at(e.Path, func(dir int, name string) error { return l.publish(draft, dir, name) })
	}
	if err != nil {
		_ = unix.Unlinkat(drafts, draft, 0) // or else it goes with the marker
	}
	return combine(err, attrErr)
}

// publish replaces nothing: a file system that ignores case or Unicode forms takes two names for one.
func (l *Local) publish(draft string, dir int, name string) error {
	drafts := int(l.drafts.Fd())
	return call("rename", func() error {
		if err := unix.Renameat2(drafts, draft, dir, name, unix.RENAME_NOREPLACE); err != unix.EINVAL {
			return err
		}
		return unix.Renameat(drafts, draft, dir, name) // as on NFS; the kernel has found the name free
	})
}

// Link implements Target.
func (l *Local) Link(_ context.Context, from, to *manifest.Entry) error {
	return l.at(from.Path, func(fromDir int, fromName string) error {
		return l.at(to.Path, func(dir int, name string) error {
			return call("link", func() error {
				if l.resumed {
					_ = unix.Unlinkat(dir, name, 0) // if it stays, the link fails
				}
				return unix.Linkat(fromDir, fromName, dir, name, 0)
			})
		})
	})
}

// FinishDir implements Target.
func (l *Local) FinishDir(_ context.Context, e *manifest.Entry) error {
	return l.at(e.Path, func(dir int, name string) error {
		if !isDir(dir, name) {
			return Difference("set the attributes: it is not a directory")
		}
		if e.Path != "" {
			return setLocalAttrs(dir, name, e)
		}
		sync := func() error { return os.NewSyscallError("syncfs", unix.Syncfs(dir)) }
		if err := sync(); err != nil {
			return err
		}
		return combine(os.RemoveAll(pathIn(dir, l.marker)), setLocalAttrs(dir, name, e), sync())
	})
}
