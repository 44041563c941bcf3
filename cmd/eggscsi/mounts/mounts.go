// Package mounts reads and changes the mount table. No function sends a request to a FUSE daemon, so none waits for a
// cluster or fails for a dead mount. It needs Linux 5.12.
package mounts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// fsType is the type of an EggsFS mount in the mount table.
const fsType = "fuse.eggsfs"

// Table is the mount table at one moment.
type Table []*mountinfo.Info

// Read returns the mount table of this process.
func Read() (Table, error) {
	t, err := mountinfo.GetMounts(nil)
	if err != nil {
		return nil, fmt.Errorf("read the mount table: %w", err)
	}
	return t, nil
}

// Resolve returns a path as the mount table has it. It does not look at the last component.
func Resolve(path string) (string, error) {
	path = filepath.Clean(path)
	parent, err := filepath.EvalSymlinks(filepath.Dir(path))
	if errors.Is(err, fs.ErrNotExist) {
		return path, nil
	}
	return filepath.Join(parent, filepath.Base(path)), err
}

// Top returns the mount that is visible at a path, or nil.
func (t Table) Top(path string) *mountinfo.Info {
	var stack Table
	for _, m := range t {
		if m.Mountpoint == path {
			stack = append(stack, m)
		}
	}
	for _, m := range slices.Backward(stack) {
		if !slices.ContainsFunc(stack, func(above *mountinfo.Info) bool { return above.Parent == m.ID }) {
			return m
		}
	}
	return nil
}

// IsEggsFS reports whether m, which may be nil, is an EggsFS mount.
func IsEggsFS(m *mountinfo.Info) bool { return m != nil && m.FSType == fsType }

// SameDevice reports whether two mounts, which may be nil, belong to the same daemon. A dead mount keeps its device
// number, so no new daemon has that.
func SameDevice(a, b *mountinfo.Info) bool {
	return a != nil && b != nil && a.Major == b.Major && a.Minor == b.Minor
}

// IsReadOnly reports whether this mount is read-only. Other mounts of its daemon need not be.
func IsReadOnly(m *mountinfo.Info) bool { return slices.Contains(strings.Split(m.Options, ","), "ro") }

// Bind attaches source at target, on top of whatever is mounted there. The new mount has its flags from the first
// moment. It is no peer of source, so a later mount on top of it does not appear in other pods.
func Bind(source *mountinfo.Info, target string, readOnly bool) error {
	fail := func(call string, err error) error {
		return fmt.Errorf("bind %s to %s: %s: %w", source.Mountpoint, target, call, err)
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, source.Mountpoint,
		unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_SYMLINK_NOFOLLOW)
	if err != nil {
		return fail("open_tree", err)
	}
	defer unix.Close(tree)
	// If the daemon has exited since the table was read, this is the empty directory on the local disk.
	if same, err := hasDevice(tree, source); err != nil {
		return fail("statx", err)
	} else if !same {
		return fail("open_tree", errors.New("the mount has just ended"))
	}
	attr := unix.MountAttr{Propagation: unix.MS_PRIVATE}
	if readOnly {
		attr.Attr_set |= unix.MOUNT_ATTR_RDONLY
	}
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attr); err != nil {
		return fail("mount_setattr", err)
	}
	if err := unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return fail("move_mount", err)
	}
	return nil
}

// hasDevice reports whether a descriptor belongs to the same daemon as a mount.
func hasDevice(fd int, m *mountinfo.Info) (bool, error) {
	var stat unix.Statx_t
	err := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, 0, &stat)
	return int(stat.Dev_major) == m.Major && int(stat.Dev_minor) == m.Minor, err
}

// DetachExactly removes a mount, unless another process has removed or replaced it since the table was read.
func DetachExactly(m *mountinfo.Info) error {
	fd, err := unix.Open(m.Mountpoint, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return &os.PathError{Op: "open", Path: m.Mountpoint, Err: err}
	}
	defer unix.Close(fd)
	same, err := hasDevice(fd, m)
	if err == nil && same {
		err = unix.Unmount(fmt.Sprint("/proc/self/fd/", fd), unix.MNT_DETACH)
	}
	if err != nil {
		return &os.PathError{Op: "unmount", Path: m.Mountpoint, Err: err}
	}
	return nil
}

// Detach removes all mounts at a path. Other mounts of the same daemon, and files that are open, keep working.
func Detach(path string) error { return unmountAll(path, unix.MNT_DETACH) }

// Abort is Detach that also ends the daemon's connection, for all of its mounts.
func Abort(path string) error { return unmountAll(path, unix.MNT_DETACH|unix.MNT_FORCE) }

func unmountAll(path string, flags int) error {
	var last *mountinfo.Info
	var refusal error
	for {
		t, err := Read()
		if err != nil {
			return err
		}
		top := t.Top(path)
		if top == nil {
			return nil
		}
		if refusal != nil && top.ID == last.ID { // otherwise an exiting daemon has removed it first
			return &os.PathError{Op: "unmount", Path: path, Err: refusal}
		}
		last, refusal = top, unix.Unmount(path, flags|unix.UMOUNT_NOFOLLOW)
	}
}
