package mounts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// IsolateContainers keeps a mount on top of target from propagating to the containers that it would harm. It needs the
// host's PID namespace. readOnly describes the new mount.
//
// A container with HostToContainer propagation has a slave of target. A propagated mount has the flags of the host's,
// so it would make a read-only volume writable. It would also hide the volumes below it, and receive their writes. Such
// slaves become private, and their containers get the new mount when they restart.
func IsolateContainers(target *mountinfo.Info, readOnly bool) error {
	group := peerGroup(target, "shared")
	if group == "" {
		return nil
	}
	processes, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return err
	}
	done := map[string]bool{} // mount namespaces
	for _, process := range processes {
		namespace, err := os.Readlink(process + "/ns/mnt")
		if err != nil || done[namespace] {
			continue
		}
		switch err := isolate(process, group, readOnly); {
		case err == nil:
			done[namespace] = true
		case isIn(process, namespace): // otherwise it has exited, and the next process of its namespace is tried
			return fmt.Errorf("stop the propagation of %s to %s: %w", target.Mountpoint, process, err)
		}
	}
	return nil
}

// peerGroup returns the number of a mount's optional field "shared" or "master", or "".
func peerGroup(m *mountinfo.Info, field string) string {
	for f := range strings.FieldsSeq(m.Optional) {
		if number, ok := strings.CutPrefix(f, field+":"); ok {
			return number
		}
	}
	return ""
}

func isIn(process, namespace string) bool {
	now, err := os.Readlink(process + "/ns/mnt")
	return err == nil && now == namespace
}

// isolate handles the slaves of a peer group in the mount namespace of one process.
func isolate(process, group string, readOnly bool) error {
	f, err := os.Open(process + "/mountinfo")
	if err != nil {
		return err
	}
	defer f.Close()
	table, err := mountinfo.GetMountsFromReader(f, nil)
	if err != nil {
		return err
	}
	for _, m := range table {
		if peerGroup(m, "master") != group {
			continue
		}
		losesReadOnly := IsReadOnly(m) && !readOnly
		hidesVolume := slices.ContainsFunc(table, func(below *mountinfo.Info) bool { return below.Parent == m.ID })
		if losesReadOnly || hidesVolume {
			if err := makePrivate(process, m); err != nil {
				return fmt.Errorf("%s: %w", m.Mountpoint, err)
			}
		}
	}
	return nil
}

// makePrivate changes a mount of another process. It leaves one that no path reaches.
func makePrivate(process string, m *mountinfo.Info) error {
	root, err := unix.Open(process+"/root", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("open", err)
	}
	defer unix.Close(root)
	fd, err := unix.Openat2(root, m.Mountpoint, &unix.OpenHow{
		Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_SYMLINKS,
	})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTCONN) {
		return nil
	} else if err != nil {
		return os.NewSyscallError("openat2", err)
	}
	defer unix.Close(fd)
	var stat unix.Statx_t
	if err := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, 0, &stat); err != nil {
		return os.NewSyscallError("statx", err)
	} else if stat.Mnt_id != uint64(m.ID) {
		return nil
	}
	namespace, err := os.Open(process + "/ns/mnt")
	if err != nil {
		return err
	}
	defer namespace.Close()
	return OnOwnThread(func() error {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNS); err != nil {
			return os.NewSyscallError("setns", err)
		}
		attr := unix.MountAttr{Propagation: unix.MS_PRIVATE}
		return os.NewSyscallError("mount_setattr", unix.MountSetattr(fd, "", unix.AT_EMPTY_PATH, &attr))
	})
}

// OnOwnThread runs f on a thread that may change its mount namespace, and that ends afterwards.
func OnOwnThread(f func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread never ends, and would keep the namespace's mounts busy
			defer runtime.UnlockOSThread()
			result <- OnOwnThread(f)
		} else if err := unix.Unshare(unix.CLONE_FS); err != nil {
			result <- os.NewSyscallError("unshare", err)
		} else {
			result <- f()
		}
	}()
	return <-result
}
