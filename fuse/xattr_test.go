package fuse

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// Extended attributes live in the cluster's logs, so an inode has few. setxattr(2) fails with ENOSPC when they are
// full, as on ext4, for finished files, files that are being made and directories alike. What was there stays, and
// removing one frees space.
func TestXattrsAreBounded(t *testing.T) {
	if inOwnProcess(t) {
		return
	}
	r := newTestMount(t)
	r.ok(os.WriteFile(r.path("finished"), []byte("x"), 0o644))
	r.ok(os.Mkdir(r.path("directory"), 0o755))
	open := r.create("open")
	for _, name := range []string{"finished", "directory", "open"} {
		path, used, count := r.path(name), 0, 0
		for ; count < eggs.MaxXattrBytes; count++ {
			key := fmt.Sprint("user.", count)
			err := unix.Setxattr(path, key, nil, 0)
			if err == unix.ENOSPC {
				break
			}
			r.ok(err)
			used += len(key)
		}
		if used > eggs.MaxXattrBytes || used < eggs.MaxXattrBytes-10 {
			t.Errorf("%s: %d attributes take %d bytes, the limit is %d", name, count, used, eggs.MaxXattrBytes)
		}
		r.errno("a longer value", unix.Setxattr(path, "user.0", make([]byte, 20), 0), syscall.ENOSPC)
		size, err := unix.Listxattr(path, make([]byte, 2*eggs.MaxXattrBytes))
		r.ok(err)
		if size != used+count {
			t.Errorf("%s: %d bytes of names are listed, not %d", name, size, used+count)
		}
		r.ok(unix.Removexattr(path, "user.0"))
		r.ok(unix.Removexattr(path, "user.1"))
		r.ok(unix.Setxattr(path, "user.x", []byte("12345"), 0))
		// The kernel has limits of its own.
		r.errno("a name of 256 bytes", unix.Setxattr(path, "user."+strings.Repeat("n", 251), nil, 0), syscall.ERANGE)
		r.errno("a value of 65,537 bytes", unix.Setxattr(path, "user.y", make([]byte, 1<<16+1), 0), syscall.E2BIG)
	}
	r.ok(open.Close())
	got := make([]byte, 10)
	if n, err := unix.Getxattr(r.other("open"), "user.x", got); err != nil || string(got[:n]) != "12345" {
		t.Errorf("published with user.x=%q, %v", got[:max(n, 0)], err)
	}
}

// Labels are not stored, and the answer to a request for them is ENOTSUP. So "ls -l" asks for one file of a directory,
// not for each.
func TestOtherAttributesAreNotSupported(t *testing.T) {
	r := newTestMount(t)
	r.sh("mkdir d; touch f")
	for _, file := range []string{"d", "f"} {
		for _, name := range []string{"security.selinux", "security.capability", "trusted.x"} {
			_, err := unix.Getxattr(r.path(file), name, nil)
			r.errno(name+" of "+file, err, syscall.ENOTSUP)
		}
		_, err := unix.Getxattr(r.path(file), "user.none", nil)
		r.errno("user.none of "+file, err, syscall.ENODATA)
	}
}

// A date that can't be stored is refused, not changed.
func TestTimesThatCannotBeKept(t *testing.T) {
	r := newTestMount(t)
	r.sh("touch -d 2001-02-03T04:05:06 f")
	for _, date := range []string{"0001-01-01", "2300-01-01", "9999-01-01"} {
		if out, err := r.try("touch -d " + date + " f"); err == nil || !strings.Contains(out, "too large") {
			t.Errorf("%s: %v, %q", date, err, out)
		}
	}
	r.sh("[ $(date -r f +%F) = 2001-02-03 ]; touch -d 2261-12-31 f; [ $(date -r $O/f +%F) = 2261-12-31 ]")
}
