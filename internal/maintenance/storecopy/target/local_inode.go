package target

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/model/acl"
)

// sparseFile appends to a new file.
type sparseFile struct {
	*os.File
	hasHole bool
}

func (f *sparseFile) WriteZeros(n int64) error {
	f.hasHole = true
	_, err := f.Seek(n, io.SeekCurrent)
	return err
}

func writeFile(dir int, name string, content io.Reader, size int64) error {
	var fd int
	if err := backoff.Uninterrupted(func() (err error) {
		fd, err = unix.Openat(dir, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
		return err
	}); err != nil {
		return os.NewSyscallError("create", err)
	}
	f := &sparseFile{File: os.NewFile(uintptr(fd), "the new file")}
	err := fill(f, content, size)
	if err == nil && f.hasHole {
		err = f.Truncate(size)
	}
	return cmp.Or(err, f.Close())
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

// setLocalAttrs gives a private inode of the entry's type its attributes. Without its owner or ACL it stays private,
// since its mode would let other users in. The mtime is set only if all else is, which Has relies on.
func setLocalAttrs(dir int, name string, e *manifest.Entry) error {
	all := []error{call("chown", func() error {
		return unix.Fchownat(dir, name, int(e.UID), int(e.GID), unix.AT_SYMLINK_NOFOLLOW)
	})}
	private := all[0] != nil
	setXattr := func(x manifest.Xattr) error {
		return call(fmt.Sprintf("set the attribute %q", x.Name), func() error {
			err := unix.Lsetxattr(pathIn(dir, name), string(x.Name), x.Value, 0)
			if err == unix.ENOSPC { // the inode has no space, whatever the disk has
				return unix.E2BIG
			}
			return err
		})
	}
	var access *manifest.Xattr // last, since it may take away the right to set the others
	for _, x := range e.Xattrs {
		if x.Name == acl.Access {
			access = &x
		} else {
			all = append(all, setXattr(x))
		}
	}
	if access != nil && !private {
		err := setXattr(*access)
		all = append(all, err)
		private = err != nil
	}
	if !private && !e.IsSymlink() {
		all = append(all, call("chmod", func() error { return unix.Fchmodat(dir, name, e.Permissions(), 0) }))
	}
	if err := combine(all...); err != nil {
		return err
	}
	times := []unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(e.Mtime)}
	return call("set the mtime", func() error { return unix.UtimesNanoAt(dir, name, times, unix.AT_SYMLINK_NOFOLLOW) })
}
