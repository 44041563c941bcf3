package fuse

import (
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

const exclusiveFlags = os.O_WRONLY | os.O_CREATE | os.O_EXCL

// refusesExclusive fails unless the other mount is refused a name.
func (r *testMount) refusesExclusive(name string) {
	r.Helper()
	f, err := os.OpenFile(r.other(name), exclusiveFlags, 0o644)
	if err == nil {
		f.Close()
	}
	r.errno("O_EXCL on the other mount", err, syscall.EEXIST)
}

// fsync(2) of bytes that were written twice takes another writer. The name stays reserved.
func TestExclusiveNameSurvivesFsync(t *testing.T) {
	r := newTestMount(t)
	f := r.open("lock", exclusiveFlags)
	for _, s := range []string{"1", "2", "3"} {
		_, err := f.WriteAt([]byte(s), 0)
		r.ok(err)
		r.ok(f.Sync())
		r.refusesExclusive("lock")
	}
	r.ok(f.Close())
	r.reads("lock", "3")
}

// A file that was opened with O_EXCL neither replaces nor continues one that another client has put under its name, also
// not at the second attempt.
func TestExclusiveChangeableNeverReplaces(t *testing.T) {
	r := newChangeable(t)
	f := r.open("lock", exclusiveFlags|os.O_APPEND)
	r.write(f, "mine")
	other, err := r.api.Create(r.Context(), r.root, "lock", createMode(0o644))
	r.ok(err)
	_, err = other.Write([]byte("theirs"))
	r.ok(err)
	_, err = other.Close(r.Context())
	r.ok(err)
	r.ok(f.Sync()) // a put is like a rename over the open file
	r.ok(f.Close())
	r.reads("lock", "theirs")
}

// Two mounts rename open files to one name with RENAME_NOREPLACE. The second is refused, and keeps its own name.
func TestRenameNoReplaceOfOpenFiles(t *testing.T) {
	for _, to := range []string{"lock", "dir/lock"} {
		r := newTestMount(t)
		r.ok(os.Mkdir(r.path("dir"), 0o755))
		first := r.open("first", exclusiveFlags)
		r.write(first, "first")
		second, err := os.OpenFile(r.other("second"), exclusiveFlags, 0o644)
		r.ok(err)
		t.Cleanup(func() { second.Close() })
		r.write(second, "second")
		rename := func(from, to string) error {
			return unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
		}
		r.ok(rename(r.path("first"), r.path(to)))
		r.ok(first.Sync())
		r.errno("the second rename", rename(r.other("second"), r.other(to)), syscall.EEXIST)
		r.ok(first.Close())
		r.ok(second.Close())
		r.reads(to, "first")
		r.reads("second", "second")
		r.ok(r.open("first", exclusiveFlags).Close())
	}
}

// The writer that repeats an expired construction is not refused the name by an earlier writer of the same file.
func TestExclusiveNameSurvivesExpiry(t *testing.T) {
	r := newTestMount(t)
	f := r.open("lock", exclusiveFlags)
	r.write(f, "1")
	r.ok(f.Sync())
	_, err := f.WriteAt([]byte("2"), 0)
	r.ok(err)
	r.before("Close", func() error { return eggs.E("test", eggs.Expired, "") })
	r.ok(f.Close())
	r.reads("lock", "2")
}
