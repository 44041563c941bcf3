package fsnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
	"eggsfs/internal/model/acl"
)

// Machine is the local side of a copy.
type Machine struct {
	Preserve bool   // the copy keeps all attributes, and holes
	Source   bool   // files are opened for reading
	Verifies bool   // likewise, and they are read from the disk instead of the page cache
	Root     *Local // of the destination

	// AwaitDir, if set, is called before an existing directory is entered.
	AwaitDir func(path string, parentInode, inode uint64) error
}

// Local is a Node of this machine. It holds a file descriptor, which has O_PATH unless the inode is to be read.
type Local struct {
	Side *Machine
	File *os.File
	FD   int
	rel  string // the path from the root of the destination
	Info fs.FileInfo
	a    Attrs
}

func openAt(dir int, name string, flags int, mode uint32) (fd int, err error) {
	err = backoff.Uninterrupted(func() (err error) {
		fd, err = unix.Openat(dir, name, flags|unix.O_CLOEXEC, mode)
		return err
	})
	return fd, err
}

// pathError returns nil if err is.
func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// Named returns the entry for a path of the command line. A symlink there is followed.
func (m *Machine) Named(path string, isDir bool) Entry {
	return Entry{IsDir: isDir, Open: func(context.Context) (Node, error) {
		return asNode(m.Open(unix.AT_FDCWD, path, path, 0))
	}}
}

func asNode(n *Local, err error) (Node, error) {
	if err != nil {
		return nil, err
	}
	return n, nil
}

// Open opens a name with flags: 0, O_NOFOLLOW, or O_DIRECTORY for a directory that must be readable. It starts with
// O_PATH, since opening a device has effects.
func (m *Machine) Open(dir int, name, path string, flags int) (*Local, error) {
	fd, err := openAt(dir, name, flags|unix.O_PATH, 0)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	var st unix.Stat_t
	if err := backoff.Uninterrupted(func() error { return unix.Fstat(fd, &st) }); err != nil {
		unix.Close(fd)
		return nil, pathError("stat", path, err)
	}
	reads, kind := m.Source || m.Verifies || flags == unix.O_DIRECTORY, st.Mode&unix.S_IFMT
	if kind == unix.S_IFDIR || kind == unix.S_IFREG && reads {
		readable, err := m.openReadable(dir, name, flags, kind)
		if err == nil {
			unix.Close(fd)
			fd = readable
		} else if reads || err != unix.EACCES { // a destination need not be readable
			unix.Close(fd)
			return nil, pathError("open", path, err)
		}
	}
	return m.adopt(fd, path)
}

func (m *Machine) openReadable(dir int, name string, flags int, kind uint32) (int, error) {
	flags |= unix.O_RDONLY | unix.O_NONBLOCK | unix.O_NOCTTY // it may have become a pipe
	if kind == unix.S_IFDIR {
		flags |= unix.O_DIRECTORY
	}
	if m.Preserve {
		if fd, err := openAt(dir, name, flags|unix.O_NOATIME, 0); err != unix.EPERM { // only the owner may
			return fd, err
		}
	}
	return openAt(dir, name, flags, 0)
}

// adopt returns the node of a file descriptor, or closes that.
func (m *Machine) adopt(fd int, path string) (*Local, error) {
	n := &Local{Side: m, File: os.NewFile(uintptr(fd), path), FD: fd, a: Attrs{Path: path}}
	if err := n.Reload(context.Background()); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

func (n *Local) Attrs() *Attrs             { return &n.a }
func (n *Local) PathOf(name string) string { return filepath.Join(n.a.Path, name) }

// Close does nothing if n is nil.
func (n *Local) Close() {
	if n != nil {
		n.File.Close()
	}
}

// ProcPath leads to the inode itself, also if that is a symlink. It is for the system calls that refuse O_PATH.
func (n *Local) ProcPath() string { return fmt.Sprint("/proc/self/fd/", n.FD) }

// viaProc calls f with ProcPath.
func (n *Local) viaProc(f func(path string) error) error {
	err := backoff.Uninterrupted(func() error { return f(n.ProcPath()) })
	if err == unix.ENOENT && unix.Access("/proc/self/fd", unix.F_OK) != nil {
		return errors.New("/proc is not mounted")
	}
	return err
}

func (n *Local) Reload(context.Context) (err error) {
	if err := n.stat(); err != nil {
		return err
	}
	if n.a.IsSymlink() {
		buf, size := make([]byte, unix.PathMax), 0
		err := backoff.Uninterrupted(func() (err error) { size, err = unix.Readlinkat(n.FD, "", buf); return err })
		if err != nil {
			return pathError("readlink", n.a.Path, err)
		}
		n.a.Symlink = string(buf[:size])
	}
	if n.Side.Preserve {
		n.a.Xattrs, err = n.readXattrs()
	} else if n.Side.Source && !n.a.IsSymlink() { // the mode of a plain copy depends on the ACL, if that can be read
		value, _ := n.readSized(func(path string, b []byte) (int, error) { return unix.Getxattr(path, acl.Access, b) })
		n.a.Mode = WithoutACL(n.a.Mode, value)
	}
	return err
}

// PlainMode returns the permissions for a copy of an open local file that does not get its ACL.
func PlainMode(f *os.File, info fs.FileInfo) uint32 {
	value := make([]byte, xattrLimit)
	n, _ := unix.Fgetxattr(int(f.Fd()), acl.Access, value)
	return WithoutACL(uint32(info.Mode().Perm()), value[:max(n, 0)])
}

func (n *Local) stat() error {
	info, err := n.File.Stat()
	if err != nil {
		return err
	}
	st, a := info.Sys().(*syscall.Stat_t), &n.a
	n.Info, a.ID = info, FileID{st.Dev, st.Ino}
	a.Kind, a.Mode, a.UID, a.GID = st.Mode&unix.S_IFMT, st.Mode&0o7777, st.Uid, st.Gid
	a.Size, a.Links = st.Size, max(uint64(st.Nlink), 1)
	a.Atime, a.Mtime = time.Unix(st.Atim.Unix()), info.ModTime()
	if a.Kind == unix.S_IFCHR || a.Kind == unix.S_IFBLK {
		a.Device = st.Rdev
	}
	return nil
}

func (n *Local) readXattrs() (map[string][]byte, error) {
	names, err := n.readSized(unix.Listxattr)
	if err == unix.ENOTSUP || err == nil && len(names) == 0 {
		return nil, nil
	} else if err != nil {
		return nil, pathError("listxattr", n.a.Path, err)
	}
	all := map[string][]byte{}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(names), "\x00"), "\x00") {
		if IsSkipped(name) { // its value is not needed
			all[name] = nil
			continue
		}
		value, err := n.readSized(func(path string, buf []byte) (int, error) { return unix.Getxattr(path, name, buf) })
		switch {
		case err == nil:
			all[name] = value
		case err == unix.ENODATA: // it was just removed
		case !n.Side.Source && !n.Side.Verifies: // the copy sets it again
		default:
			return nil, pathError("getxattr "+display.Quote(name)+" of", n.a.Path, err)
		}
	}
	return all, nil
}

const xattrLimit = 64 << 10 // bytes of a value, or of all names: the limit of Linux

// readSized returns the result of listxattr(2) or getxattr(2).
func (n *Local) readSized(call func(path string, buf []byte) (int, error)) (result []byte, err error) {
	const usual = 256 // bytes
	for _, size := range []int{usual, xattrLimit} {
		buf := make([]byte, size)
		err = n.viaProc(func(path string) error {
			got, err := call(path, buf)
			result = append([]byte{}, buf[:max(got, 0)]...)
			return err
		})
		if err != unix.ERANGE {
			break
		}
	}
	return result, err
}

// refused makes any error a refusal, since file systems report their limits with all kinds of errors.
func refused(xattr string, err error) error {
	if err == nil {
		return nil
	}
	return Refusal{Cause: err, Xattr: xattr}
}

func (n *Local) Chown(_ context.Context, uid, gid uint32) error {
	if uid == math.MaxUint32 || gid == math.MaxUint32 { // chown(2) would succeed, and leave it unchanged
		return Refusal{Cause: unix.EINVAL}
	}
	return refused("", backoff.Uninterrupted(func() error {
		return unix.Fchownat(n.FD, "", int(uid), int(gid), unix.AT_EMPTY_PATH)
	}))
}

// SetXattr takes only portable attributes with Machine.Preserve.
func (n *Local) SetXattr(_ context.Context, name string, value []byte) error {
	if n.Side.Preserve && !IsPortable(name) {
		return ErrNamespace
	}
	return n.changeXattr(name, func(path string) error { return unix.Setxattr(path, name, value, 0) })
}

func (n *Local) RemoveXattr(_ context.Context, name string) error {
	return n.changeXattr(name, func(path string) error {
		if err := unix.Removexattr(path, name); err != unix.ENODATA {
			return err
		}
		return nil
	})
}

// changeXattr lets the owner write to the inode if a change needs that. SetModeAndTimes follows.
func (n *Local) changeXattr(name string, change func(path string) error) error {
	err := n.viaProc(change)
	if err == unix.EACCES && n.stat() == nil && n.chmod(n.a.Mode|0o200) == nil {
		err = n.viaProc(change)
	}
	return refused(name, err)
}

func (n *Local) chmod(mode uint32) error {
	if err := backoff.Uninterrupted(func() error { return unix.Fchmod(n.FD, mode) }); err != unix.EBADF {
		return err
	}
	return n.viaProc(func(path string) error { return unix.Chmod(path, mode) })
}

func (n *Local) SetModeAndTimes(_ context.Context, mode uint32, atime, mtime time.Time) (err error) {
	op := "chmod"
	if !n.a.IsSymlink() {
		err = n.chmod(mode)
	}
	if times := []unix.Timespec{timespec(atime), timespec(mtime)}; err == nil && !mtime.IsZero() {
		op = "chtimes"
		err = backoff.Uninterrupted(func() error { return unix.UtimesNanoAt(n.FD, "", times, unix.AT_EMPTY_PATH) })
		if err == unix.EINVAL { // before Linux 5.8
			err = n.viaProc(func(path string) error { return unix.UtimesNano(path, times) })
		}
	}
	switch {
	case !n.Side.Preserve:
		return pathError(op, n.a.Path, err)
	case err != nil:
		return Refusal{Cause: err}
	}
	return n.stat()
}

func timespec(t time.Time) unix.Timespec {
	if t.IsZero() {
		return unix.Timespec{Nsec: unix.UTIME_OMIT}
	}
	return unix.Timespec{Sec: t.Unix(), Nsec: int64(t.Nanosecond())}
}

func (n *Local) List(context.Context) iter.Seq2[[]Entry, error] {
	return func(yield func([]Entry, error) bool) {
		for {
			all, err := n.File.ReadDir(PageSize)
			page := make([]Entry, len(all))
			for i, e := range all {
				page[i] = n.entry(e.Name(), e.IsDir())
			}
			if !yield(page, nil) || isEnd(err) {
				return
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// CheckComplete begins a listing of its own, which a mount refuses for such a time.
func (n *Local) CheckComplete(context.Context) error {
	fd, err := n.Side.openReadable(n.FD, ".", 0, unix.S_IFDIR)
	err = pathError("open", n.a.Path, err)
	if err == nil {
		dir := os.NewFile(uintptr(fd), n.a.Path)
		defer dir.Close()
		_, err = dir.Readdirnames(1)
	}
	if isEnd(err) {
		return nil
	}
	return err
}

// isEnd reports whether a listing has reached its end, or its directory was removed.
func isEnd(err error) bool { return err == io.EOF || errors.Is(err, fs.ErrNotExist) }

func (n *Local) Open(_ context.Context, name string) (Node, error) {
	return asNode(n.existing(name))
}

// existing is Child for a name that the copy has not created.
func (n *Local) existing(name string) (*Local, error) {
	c, err := n.Child(name)
	if err != nil || n.Side.AwaitDir == nil || !c.a.IsDir() {
		return c, err
	}
	c.Close()
	if err := n.Side.AwaitDir(c.a.Path, n.a.ID.Inode, c.a.ID.Inode); err != nil {
		return nil, err
	}
	return n.Child(name)
}

func (n *Local) entry(name string, isDir bool) Entry {
	return Entry{name, isDir, func(ctx context.Context) (Node, error) { return n.Open(ctx, name) }}
}

func (n *Local) Lookup(_ context.Context, name string) (Entry, error) {
	var st unix.Stat_t
	err := backoff.Uninterrupted(func() error { return unix.Fstatat(n.FD, name, &st, unix.AT_SYMLINK_NOFOLLOW) })
	return n.entry(name, st.Mode&unix.S_IFMT == unix.S_IFDIR), pathError("stat", n.PathOf(name), err)
}

func (n *Local) RemoveEntry(ctx context.Context, e Entry) error {
	if err := n.AllowWrites(ctx); err != nil {
		return err
	}
	flags := 0
	if e.IsDir {
		flags = unix.AT_REMOVEDIR
	}
	err := backoff.Uninterrupted(func() error { return unix.Unlinkat(n.FD, e.Name, flags) })
	return pathError("remove", n.PathOf(e.Name), err)
}

// IsBoundary recognizes a bind mount of the same file system only since Linux 5.8.
func (n *Local) IsBoundary(parent Node) bool {
	var st unix.Statx_t
	err := backoff.Uninterrupted(func() error { return unix.Statx(n.FD, "", unix.AT_EMPTY_PATH, 0, &st) })
	mounted := err == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
	return mounted || n.a.ID.Device != parent.Attrs().ID.Device
}

// Child opens a name of the directory, and follows no symlink.
func (n *Local) Child(name string) (*Local, error) {
	c, err := n.Side.Open(n.FD, name, n.PathOf(name), unix.O_NOFOLLOW)
	if err == nil {
		c.rel = filepath.Join(n.rel, name)
	}
	return c, err
}

func (n *Local) Read(context.Context, bool) (Content, error) {
	if n.Side.Verifies && !n.Side.Source {
		err := backoff.Uninterrupted(func() error { return unix.Fdatasync(n.FD) })
		if err != nil && err != unix.EINVAL { // otherwise the file system has no such operation
			return nil, pathError("sync", n.a.Path, err)
		}
		_ = unix.Fadvise(n.FD, 0, 0, unix.FADV_DONTNEED) // it is advice, and tmpfs has nothing but the cache
	}
	return localContent{n}, nil
}

// localContent reads through the file descriptor of its node.
type localContent struct{ n *Local }

func (c localContent) ReadAt(p []byte, off int64) (int, error) { return c.n.File.ReadAt(p, off) }
func (localContent) Close()                                    {}

func (c localContent) Extent(off int64) (n int64, hole bool) {
	switch data, err := unix.Seek(c.n.FD, off, unix.SEEK_DATA); {
	case err == unix.ENXIO:
		return c.n.a.Size - off, true
	case err == nil && data > off:
		return data - off, true
	}
	if end, err := unix.Seek(c.n.FD, off, unix.SEEK_HOLE); err == nil && end > off {
		return end - off, false
	}
	return c.n.a.Size - off, false
}

func (c localContent) Changed() bool {
	now, err := c.n.File.Stat()
	return err == nil && (now.Size() != c.n.a.Size || !now.ModTime().Equal(c.n.a.Mtime))
}
