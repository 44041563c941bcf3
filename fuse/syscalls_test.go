package fuse

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/fstest"
)

// A system call whose effect the mount can't provide fails with an error that programs know, and changes nothing.
func TestUnsupportedCallsFail(t *testing.T) {
	r := newChangeable(t)
	content := string(fstest.Pattern(8192, 1))
	r.ok(os.WriteFile(r.path("source"), []byte(content), 0o644))
	source := r.open("source", os.O_RDONLY)
	f := r.create("f")
	defer f.Close()
	r.write(f, content)
	fd := int(f.Fd())
	const immutable = 0x10 // FS_IMMUTABLE_FL
	capability := "\x00\x00\x00\x02" + string(make([]byte, 16))
	setxattr := func(name, value string, flags int) error { return unix.Fsetxattr(fd, name, []byte(value), flags) }
	rename := func(flags uint) error {
		return unix.Renameat2(unix.AT_FDCWD, r.path("source"), unix.AT_FDCWD, r.path("new"), flags)
	}
	r.ok(setxattr("user.there", "1", 0))
	_, tmpfile := unix.Open(r.dir, unix.O_TMPFILE|unix.O_RDWR, 0o600)
	_, atomic := unix.Pwritev2(fd, [][]byte{make([]byte, 4096)}, 0, unix.RWF_ATOMIC)
	late := unix.Timespec{Sec: 1 << 34}
	for _, x := range []struct {
		call string
		err  error
		want syscall.Errno
	}{
		{"FALLOC_FL_COLLAPSE_RANGE", unix.Fallocate(fd, unix.FALLOC_FL_COLLAPSE_RANGE, 0, 4096), unix.ENOTSUP},
		{"FALLOC_FL_INSERT_RANGE", unix.Fallocate(fd, unix.FALLOC_FL_INSERT_RANGE, 0, 4096), unix.ENOTSUP},
		{"FALLOC_FL_UNSHARE_RANGE", unix.Fallocate(fd, unix.FALLOC_FL_UNSHARE_RANGE, 0, 4096), unix.ENOTSUP},
		{"RENAME_WHITEOUT", rename(unix.RENAME_WHITEOUT), unix.EINVAL},
		{"O_TMPFILE", tmpfile, unix.ENOTSUP},
		{"RWF_ATOMIC", atomic, unix.ENOTSUP},
		{"FICLONE", unix.IoctlFileClone(fd, int(source.Fd())), unix.ENOTSUP},
		{"a capability", setxattr("security.capability", capability, 0), unix.ENOTSUP},
		{"trusted.*", setxattr("trusted.a", "1", 0), unix.ENOTSUP},
		{"XATTR_CREATE", setxattr("user.there", "2", unix.XATTR_CREATE), unix.EEXIST},
		{"XATTR_REPLACE", setxattr("user.absent", "2", unix.XATTR_REPLACE), unix.ENODATA},
		{"a time after 2262", unix.UtimesNano(r.path("f"), []unix.Timespec{late, late}), unix.EOVERFLOW},
	} {
		if !errors.Is(x.err, x.want) {
			t.Errorf("%s: %v, want %v", x.call, x.err, x.want)
		}
	}
	// Which of the two it is depends on the kernel's version.
	err := unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, immutable)
	if !errors.Is(err, unix.ENOTTY) && !errors.Is(err, unix.ENOTSUP) {
		t.Errorf("chattr +i: %v, want ENOTTY or ENOTSUP", err)
	}
	r.ok(f.Close())
	r.reads("f", content)
	r.absent("new")
}

// A synchronous write is durable when it returns, whichever way it takes through the kernel.
func TestSynchronousWrites(t *testing.T) {
	r := newTestMount(t, withCache(t, true))
	for _, x := range []struct {
		name        string
		open, write int  // flags
		cached      bool // the kernel reads the old version from the cache, so that writes bypass its pages
	}{
		{"O_SYNC", unix.O_SYNC, 0, false},
		{"O_DSYNC", unix.O_DSYNC, 0, false},
		{"O_DIRECT", unix.O_DSYNC | unix.O_DIRECT, 0, false},
		{"RWF_DSYNC", 0, unix.RWF_DSYNC, false},
		{"cached, O_SYNC", unix.O_SYNC, 0, true},
		{"cached, RWF_DSYNC", 0, unix.RWF_DSYNC, true},
	} {
		path := r.path(x.name)
		if x.cached {
			r.ok(os.WriteFile(path, fstest.Pattern(copySize, 1), 0o644))
			r.warm(x.name)
		}
		reader, err := os.OpenFile(path, os.O_RDONLY|os.O_CREATE, 0o644)
		r.ok(err)
		if x.cached { // an open by descriptor can't be sent to the second node
			path = fmt.Sprint("/proc/self/fd/", reader.Fd())
		}
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC|x.open, 0)
		r.ok(err)
		_, err = unix.Pwritev2(int(f.Fd()), [][]byte{[]byte("durable")}, 0, x.write)
		r.ok(err)
		r.reads(x.name, "durable")
		r.ok(errors.Join(f.Close(), reader.Close()))
	}
}

// fsync(2) is about the file, not the descriptor: one that was opened for reading makes a change durable, also if the
// file became changeable after the open.
func TestFsyncOfReader(t *testing.T) {
	r := newTestMount(t)
	r.ok(os.WriteFile(r.path("f"), []byte("old"), 0o644))
	r.eventually("the first file is released", r.allClosed)
	reader := r.open("f", os.O_RDONLY)
	r.allowChanges(true)
	f := r.open("f", os.O_WRONLY)
	r.write(f, "new")
	r.ok(reader.Sync())
	r.reads("f", "new")
}

// copy_file_range(2) copies, and RWF_APPEND appends. The kernel does both by plain reads and writes.
func TestCopyRangeAndAppendFlag(t *testing.T) {
	r := newTestMount(t)
	r.ok(os.WriteFile(r.path("source"), []byte("copied"), 0o644))
	source := r.open("source", os.O_RDONLY)
	f := r.create("f")
	defer f.Close()
	_, err := unix.CopyFileRange(int(source.Fd()), nil, int(f.Fd()), nil, 6, 0)
	r.ok(err)
	_, err = unix.Pwritev2(int(f.Fd()), [][]byte{[]byte(", appended")}, 0, unix.RWF_APPEND)
	r.ok(errors.Join(err, f.Close()))
	r.reads("f", "copied, appended")
}

// A finished file that is truncated after its open is written past the kernel's pages. O_SYNC holds there, too.
func TestSynchronousWriteAfterTruncate(t *testing.T) {
	r := newTestMount(t)
	r.ok(os.WriteFile(r.path("f"), []byte("old"), 0o644))
	f := r.open("f", os.O_WRONLY|os.O_SYNC)
	r.ok(f.Truncate(0))
	r.write(f, "durable")
	r.reads("f", "durable")
	r.ok(f.Close())
}
