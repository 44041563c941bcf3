// Package keyless does for a user without a key what commands otherwise ask the cluster for. It reads the attributes of
// package mountctl and makes ordinary system calls, so it has no rights beyond the user's. Its paths are local ones. It
// prints nothing.
package keyless

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggs/internal/mountpath"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/display"
	"eggsfs/internal/mount/mountctl"
)

var errNoAnswer = errors.New("past times, snapshots and mounts for NFS answer only with a key")

// kinds decide the exit codes of system calls.
var kinds = map[unix.Errno]eggs.Kind{
	unix.ENOENT: eggs.NotExist, unix.EEXIST: eggs.Exist, unix.ENOTDIR: eggs.NotDir, unix.EISDIR: eggs.IsDir,
	unix.EACCES: eggs.Permission, unix.EPERM: eggs.Permission, unix.EROFS: eggs.ReadOnly, unix.EDQUOT: eggs.Quota,
	unix.ENOSPC: eggs.NoSpace, unix.ETIMEDOUT: eggs.Timeout, unix.ENOTCONN: eggs.Unavailable, unix.EIO: eggs.IO,
}

// Error is the failure of an operation on a path that the user has named.
type Error struct {
	Op, Path string
	Kind     eggs.Kind
	Cause    error
}

func (e *Error) Error() string   { return e.Op + " " + display.Quote(e.Path) + ": " + e.Cause.Error() }
func (e *Error) Unwrap() error   { return e.Kind }
func (e *Error) Is(x error) bool { return errors.Is(e.Cause, x) }

// Fail returns an Error for that of a system call, without the paths in it. It returns nil and an Error as they are.
func Fail(op, p string, err error) error {
	if _, done := err.(*Error); err == nil || done {
		return err
	}
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return &Error{op, p, kinds[errno], errno}
	}
	return &Error{op, p, eggs.KindOf(err), err}
}

// explain translates the errno that package mountctl gives a meaning.
func explain(err error) error {
	if err == unix.ENODATA {
		return errNoAnswer
	}
	return err
}

// get reads an attribute.
func get[T any](p, name string) (answer T, err error) {
	value := make([]byte, mountctl.MaxValue)
	n, err := unix.Getxattr(p, name, value)
	for err == unix.EINTR {
		n, err = unix.Getxattr(p, name, value)
	}
	if err != nil {
		return answer, explain(err)
	}
	return answer, json.Unmarshal(value[:n], &answer)
}

// list yields the items of an attribute with pages, from a cursor on. An error ends it.
// It raises hidden, which may be nil, to the pages' Hidden.
func list[T any](ctx context.Context, p, name, cursor string, hidden *eggs.Time) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for {
			page, err := get[mountctl.Page[T]](p, name+"."+cursor)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				yield(*new(T), err)
				return
			}
			if hidden != nil {
				*hidden = max(*hidden, page.Hidden)
			}
			for _, item := range page.Items {
				if !yield(item, nil) {
					return
				}
			}
			if cursor = page.Next; cursor == "" {
				return
			}
		}
	}
}

// Usage returns what is in a directory and below it.
func Usage(dir string) (mountctl.Usage, error) {
	u, err := get[mountctl.Usage](dir, mountctl.UsageAttr)
	return u, Fail("read the usage of", dir, err)
}

// Policy returns what applies to new files in a directory.
func Policy(dir string) (mountctl.Policy, error) {
	p, err := get[mountctl.Policy](dir, mountctl.PolicyAttr)
	return p, Fail("read the policies of", dir, err)
}

// Budgets returns the budgets for the old versions in a directory.
func Budgets(dir string) ([]history.Budget, error) {
	all, err := get[[]history.Budget](dir, mountctl.BudgetsAttr)
	return all, Fail("read the budgets of", dir, err)
}

// Subdirs returns the sorted names of the directories in a directory. It lists no files.
func Subdirs(ctx context.Context, dir string) (names []string, err error) {
	for name, err := range list[[]byte](ctx, dir, mountctl.SubdirsAttr, "", nil) {
		if err != nil {
			return nil, Fail("list", dir, err)
		}
		names = append(names, string(name))
	}
	slices.Sort(names)
	return names, nil
}

// SetFiles sets the tag files of a directory.
func SetFiles(dir, value string) error {
	const op = "set the policy of"
	err := unix.Setxattr(dir, mountctl.FilesAttr, []byte(value), 0)
	if err == unix.EPERM {
		refused, _ := get[[]mountctl.Refusal](dir, mountctl.RefusedAttr) // otherwise the errno has to do
		if n := len(refused); n > 0 && refused[n-1].Call == "setxattr" {
			return &Error{op, dir, eggs.Permission, errors.New(refused[n-1].Cause)}
		}
	}
	return Fail(op, dir, explain(err))
}

// FindAbove returns the absolute path of the directory id, which is dir or above it. It returns "" if the mount does
// not show that.
func FindAbove(dir string, id eggs.InodeID) string {
	p, err := realPath(dir)
	var first, st unix.Stat_t
	if err != nil || unix.Stat(p, &first) != nil {
		return ""
	}
	for ; unix.Stat(p, &st) == nil && st.Dev == first.Dev; p = filepath.Dir(p) {
		if st.Ino == id.Ino() {
			return p
		}
		if p == "/" {
			break
		}
	}
	return ""
}

// realPath returns the absolute path of what exists at p, without symlinks.
func realPath(p string) (string, error) {
	fd, err := unix.Open(p, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return "", err
	}
	defer unix.Close(fd)
	return os.Readlink(fmt.Sprint("/proc/self/fd/", fd)) // the working directory may have no path
}

// Locate returns where the nearest existing directory at or above a path is, and its device. Unlike Table.Locate it
// follows the symlinks on mounts.
func Locate(table mountpath.Table, p string) (at mountpath.Location, device uint64, ok bool) {
	var st unix.Stat_t
	for unix.Stat(p, &st) != nil {
		above, _ := undelete.Split(p)
		if above == p {
			return at, 0, false
		}
		p = above
	}
	real, err := realPath(p)
	if err != nil {
		return at, 0, false
	}
	at, ok = table.Locate(real)
	return at, st.Dev, ok
}
