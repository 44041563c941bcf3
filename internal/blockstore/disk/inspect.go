package disk

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// ReadIdentity returns the identity of the disk at path, without locking or changing the directory. Kinds: NotExist
// when the directory is missing or not formatted, Version, Corrupt, IO.
func ReadIdentity(path string) (Identity, error) {
	const op = "disk.Identity"
	name := filepath.Join(path, identityName)
	f, err := os.Open(name)
	if err != nil {
		return Identity{}, wrap(op, name, err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxIdentity))
	if err != nil {
		return Identity{}, wrap(op, name, err)
	}
	id, err := parseIdentity(b)
	if err != nil {
		return Identity{}, &eggs.Error{Op: op, Name: name, Err: err}
	}
	return id, nil
}

// DeviceOf names the device that holds path, or that would hold it if it were created. Directories of one file system
// have the same name, and so do those on partitions of one drive. It returns "" if the device is unknown.
func DeviceOf(path string) string {
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	if err == unix.ENOENT {
		err = unix.Stat(filepath.Dir(path), &st)
	}
	if err != nil {
		return ""
	}
	return driveOf("/sys/dev/block", deviceNumber(st.Dev))
}

func deviceNumber(device uint64) string {
	return fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
}

// driveOf looks a device number up in sysfs. It returns the number for file systems without a block device.
func driveOf(sysfs, number string) string {
	dir, err := wholeDevice(filepath.Join(sysfs, number))
	if err != nil {
		return number
	}
	return filepath.Base(dir)
}

// wholeDevice resolves a link to a device in sysfs. For a partition it returns the parent directory, its drive.
func wholeDevice(link string) (string, error) {
	dir, err := filepath.EvalSymlinks(link)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(filepath.Join(dir, "partition")); err == nil {
		dir = filepath.Dir(dir)
	}
	return dir, nil
}
