package fuse

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// controlDir is where fusectl is mounted, if it is. It has a directory for each FUSE connection, which belongs to the
// user who mounted.
const controlDir = "/sys/fs/fuse/connections"

// openControlFile opens a fusectl file of the mount's connection.
//
// The kernel reuses the number of a connection as soon as it has ended. An open file stays bound to the connection that
// it was opened for, and a write to it does nothing once that has ended. So the file is opened once, while the mount
// is pinned.
func (m *Mounted) openControlFile(name string, flags int) (*os.File, error) {
	pin, err := unix.Open(m.path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: m.path, Err: err}
	}
	defer unix.Close(pin)
	if !m.attached() {
		return nil, fmt.Errorf("%s is not mounted", m.path)
	}
	name = fmt.Sprintf("%d/%s", m.fs.procs.Major<<20|m.fs.procs.Minor, name) // the kernel's encoding of the device
	file, err := os.OpenFile(controlDir+"/"+name, flags, 0)
	if err == nil {
		return file, nil
	}
	file, privateErr := openInPrivateControl(name, flags)
	if privateErr != nil {
		return nil, errors.Join(err, fmt.Errorf("mount fusectl: %w", privateErr))
	}
	return file, nil
}

// openControlDir opens the connection's directory in fusectl, which stays bound to it like a file.
func (m *Mounted) openControlDir() (*os.Root, error) {
	dir, err := m.openControlFile(".", os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return os.OpenRoot(fmt.Sprint("/proc/self/fd/", dir.Fd()))
}

// openInPrivateControl opens a file of fusectl through a mount that is in no directory tree. Containers rarely have
// fusectl mounted. It needs CAP_SYS_ADMIN.
func openInPrivateControl(name string, flags int) (*os.File, error) {
	config, err := unix.Fsopen("fusectl", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return nil, err
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(root)
	fd, err := unix.Openat(root, name, flags|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// AbortFile returns a file that aborts this mount's connection to the kernel when it is written to, and never another
// one. Programs then get ENOTCONN. Another process can use it to release them when this one was killed. Unmount closes
// it. There is none for a user other than root where fusectl is not mounted.
func (m *Mounted) AbortFile() (*os.File, error) { return m.abortFile, m.abortErr }

// abort ends the connection to the kernel, whoever still uses the mount. It reports false if it cannot.
func (m *Mounted) abort() bool {
	if m.abortErr != nil {
		return false
	}
	defer m.abortFile.Close()
	_, err := m.abortFile.WriteString("1")
	return err == nil
}

// attached reports whether the mount is the topmost one at its mount point. After umount -l another may be there.
func (m *Mounted) attached() bool {
	top, dev := topMount(m.path), m.fs.procs
	return top != nil && top.FSType == FSType && top.Major == int(dev.Major) && top.Minor == int(dev.Minor)
}
