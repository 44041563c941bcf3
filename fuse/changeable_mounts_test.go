package fuse

import (
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// open opens a file of the first mount until the test ends.
func (r *testMount) open(name string, flags int) *os.File {
	r.Helper()
	f, err := os.OpenFile(r.path(name), flags, 0o644)
	r.ok(err)
	r.Cleanup(func() { f.Close() })
	return f
}

func (r *testMount) write(f *os.File, s string) {
	r.Helper()
	_, err := f.WriteString(s)
	r.ok(err)
}

// shows checks what an open file has.
func (r *testMount) shows(f *os.File, want string) {
	r.Helper()
	got, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	if err != nil || string(got) != want {
		r.Fatalf("the open file has %q, %v; want %q", clip(string(got)), err, clip(want))
	}
}

// before has something happen just before the next call of op.
func (r *testMount) before(op string, do func() error) {
	var done atomic.Bool
	r.hook.Set(func(c memcluster.Call) error {
		if c.Op != op || done.Swap(true) {
			return nil
		}
		return do()
	})
}

// succeed publishes the next version of a file with more at its end, as another mount would.
func (r *testMount) succeed(name, more string) error {
	o, next := createMode(0o644), client.Succession{New: true}
	if e, err := r.api.Lookup(r.Context(), r.root, name); err == nil {
		next.New = false
		more, o.Mode, next.First = r.content(e.Target)+more, e.Attr.Mode, cmp.Or(e.Attr.First, e.Target)
	}
	w, err := r.api.Create(r.Context(), r.root, name, o)
	if err != nil {
		return err
	}
	w.(client.FileWriter).Succeed(next)
	if _, err = io.WriteString(w, more); err == nil {
		_, err = w.Close(r.Context())
	}
	return err
}

const toAppend = os.O_CREATE | os.O_WRONLY | os.O_APPEND

// TestAppendConflict: appends of two mounts are both there, whether the log is new, in memory, or leaves it by either
// of them, and also when the other mount comes at the last moment. A log that became a stream took the other one's
// place, and one that left the memory by the merge ended the mount.
func TestAppendConflict(t *testing.T) {
	r := newChangeable(t, func(c *Config) { c.FileMemory = spool.MinMemory })
	for _, old := range []int{0, 10, spool.MinMemory - 15, 2 * spool.MinMemory} {
		for _, size := range []int{10, 2 * spool.MinMemory} {
			for _, late := range []bool{false, true} {
				base, theirs, mine := strings.Repeat("o", old), "0123456789", strings.Repeat("m", size)
				if old > 0 {
					r.ok(r.succeed("log", base))
				}
				f := r.open("log", toAppend)
				r.write(f, mine)
				if late {
					r.before("Close", func() error { return r.succeed("log", theirs) })
				} else {
					r.ok(r.succeed("log", theirs))
				}
				r.ok(f.Close())
				r.reads("log", base+theirs+mine)
				r.ok(os.Remove(r.path("log")))
			}
		}
	}
}

// TestAppendToCut: a log that another mount has emptied, as logrotate's copytruncate does, begins with the next line.
// The kernel names the old end, and zeros came before that.
func TestAppendToCut(t *testing.T) {
	r := newChangeable(t)
	f := r.open("log", toAppend)
	r.write(f, "a long first line\n")
	r.ok(f.Sync())
	r.ok(os.Truncate(r.other("log"), 0))
	for _, line := range []string{"two\n", "three\n"} {
		r.write(f, line)
		r.ok(f.Sync())
	}
	r.reads("log", "two\nthree\n")
}

// TestRenamedElsewhere: an open file follows another mount's rename, and has nothing to do with its old name.
func TestRenamedElsewhere(t *testing.T) {
	r := newChangeable(t)
	r.sh(`echo one > log`)
	reader := r.open("log", os.O_RDONLY)
	r.sh(`cd "$O"; mv log log.1; echo two >> log.1`)
	// The attributes of the lookup are good for a tick, which may not be over.
	const ask = unix.AT_EMPTY_PATH | unix.AT_STATX_FORCE_SYNC
	r.ok(unix.Statx(int(reader.Fd()), "", ask, unix.STATX_SIZE, &unix.Statx_t{}))
	r.shows(reader, "one\ntwo\n")

	f := r.open("log.1", toAppend)
	r.write(f, "three\n")
	r.sh(`mv "$O/log.1" "$O/log.2"; echo new > "$O/log.1"; test "$(cat log.1)" = new; rm log.1`)
	r.ok(f.Close())
	r.reads("log.2", "one\ntwo\nthree\n")
}

// TestMovedElsewhere: an open file follows another mount's move to another directory.
func TestMovedElsewhere(t *testing.T) {
	r := newChangeable(t)
	r.sh(`mkdir old; echo one > log`)
	f := r.open("log", toAppend)
	r.ok(os.Rename(r.other("log"), r.other("old/log")))
	r.write(f, "two\n")
	r.ok(f.Sync())
	r.sh(`echo three >> old/log`)
	r.ok(f.Close())
	r.reads("old/log", "one\ntwo\nthree\n")
}

// TestAttributesElsewhere: the next version does not undo another mount's chmod, chown or setfattr, whenever they come.
func TestAttributesElsewhere(t *testing.T) {
	r := newChangeable(t)
	r.sh(`echo one > f; setfattr -n user.old -v 1 f`)
	f := r.open("f", toAppend)
	r.write(f, "two\n")
	r.sh(`chgrp 7 f; cd "$O"; chmod 600 f; chown 5 f; setfattr -x user.old f; setfattr -n user.new -v 2 f`)
	r.ok(f.Sync())
	r.sh(`cd "$O"; test $(stat -c %a.%u.%g f) = 600.5.7; test "$(getfattr -d f | grep user)" = 'user.new="2"'`)

	r.write(f, "three\n")
	r.before("Close", func() error { return os.Chmod(r.other("f"), 0o640) })
	r.ok(f.Close())
	r.sh(`test $(stat -c %a "$O/f") = 640`)

	r.before("SetAttr", func() error { return r.succeed("f", "four\n") })
	r.sh(`chmod 400 f; test $(stat -c %a "$O/f") = 400`)
}

// TestRememberedNames: a change goes to the file that has the name, though the kernel remembers another one, or none.
func TestRememberedNames(t *testing.T) {
	r := newChangeable(t, func(c *Config) { c.FileTimeout, c.NegativeTimeout = time.Hour, time.Hour })
	r.sh(`echo old > "$O/f"; stat f; test ! -e g
		echo new > "$O/t"; mv "$O/t" "$O/f"; echo new > "$O/g"
		echo more >> f; printf N 1<> g`)
	r.reads("f", "new\nmore\n")
	r.reads("g", "New\n")
}

// TestPolicyWhileOpen: whoever has opened a file before its directory got the policy sees it change, and leaves no
// pages of the old version to others.
func TestPolicyWhileOpen(t *testing.T) {
	r := newTestMount(t)
	r.sh(`for f in here there writable; do echo old > "$O/$f"; done`)
	files := []*os.File{r.open("here", os.O_RDONLY), r.open("there", os.O_RDONLY), r.open("writable", os.O_RDWR)}
	r.allowChanges(true)
	r.sh(`for f in here "$O/there" writable; do echo longer 1<> "$f"; done; stat here there writable`)
	for _, f := range files {
		r.shows(f, "longer\n")
	}
	r.sh(`for f in here there writable; do test $(cat $f) = longer; done`)
}

// TestPolicyTakenBack: a file that has changed is write-once again, also while it is open, and shows its last version.
func TestPolicyTakenBack(t *testing.T) {
	r := newChangeable(t)
	r.sh(`echo old > f; cat f; echo old > g`)
	r.eventually("the files are closed", r.allClosed)
	r.sh(`echo new > "$O/f"`)
	r.open("g", os.O_RDONLY)
	r.allowChanges(false)
	r.sh(`test $(cat f) = new`)
	_, err := os.OpenFile(r.path("g"), toAppend, 0)
	r.errno("append", err, syscall.EROFS)
	_, _ = r.try("exec 3>g; echo half >&3; kill -9 $$")
	r.reads("g", "old\n")
}

// TestPolicyUnknown: a file is not made as a write-once one because the cluster did not answer. Its close would take
// the place of another mount's lines.
func TestPolicyUnknown(t *testing.T) {
	r := newChangeable(t)
	r.hook.Fail("Policies", "", eggs.Timeout)
	f, err := os.OpenFile(r.path("log"), toAppend, 0o644)
	f.Close()
	r.errno("create", err, syscall.ETIMEDOUT)
}

// TestMapWhatStatSays: a program can map so many bytes as fstat(2) says, when another mount has made the file longer.
func TestMapWhatStatSays(t *testing.T) {
	r := newChangeable(t)
	needs.Programs(t, "python3")
	r.sh(`echo old > f; python3 -S - <<'E'
import mmap, os
fd = os.open('f', os.O_RDONLY)
os.read(fd, 4)
with open(os.environ['O'] + '/f', 'ab') as f:
    f.write(b'n' * 9000)
assert mmap.mmap(fd, 0, prot=mmap.PROT_READ)[:] == b'old\n' + b'n' * 9000
E`)
}

// TestMadeAtOnce: a file that two mounts have made at once is one file on the slower one, too.
func TestMadeAtOnce(t *testing.T) {
	r := newChangeable(t)
	f := r.open("f", os.O_CREATE|os.O_RDWR)
	r.ok(r.succeed("f", ""))
	r.write(f, "aaa")
	r.ok(f.Sync())
	g := r.open("f", os.O_RDWR)
	r.write(f, "F")
	r.write(g, "G")
	r.ok(errors.Join(f.Close(), g.Close()))
	r.reads("f", "GaaF")
}

// TestStreamKept: what was streamed does not come back after the mount has copied it, and the program has cut it off.
func TestStreamKept(t *testing.T) {
	r := newChangeable(t, func(c *Config) { c.FileMemory = spool.MinMemory })
	r.ok(r.succeed("f", "old"))
	f := r.open("f", os.O_RDWR|os.O_TRUNC)
	r.write(f, strings.Repeat("s", 2*spool.MinMemory))
	_, err := f.WriteAt([]byte("x"), 0)
	r.ok(errors.Join(err, r.succeed("f", "more")))
	r.m.fs.vfs.Poll()
	r.ok(f.Truncate(0))
	_, err = f.WriteAt([]byte("new"), 0)
	r.ok(errors.Join(err, f.Close()))
	r.reads("f", "new")
}

// TestStaleNodeIsLookedUpAgain: the file of a node may be gone between the kernel's LOOKUP and its GETATTR, while the
// name exists all the time. When two mounts created one file at once, open(O_CREAT) failed with ENOENT for that reason.
func TestStaleNodeIsLookedUpAgain(t *testing.T) {
	r := newChangeable(t)
	r.ok(r.succeed("log", "line\n"))
	var injected atomic.Bool
	r.hook.Set(func(c memcluster.Call) error {
		if c.Op == "Stat" && !c.Inode.IsDir() && !injected.Swap(true) {
			return eggs.NotExist
		}
		return nil
	})
	var st unix.Statx_t
	r.ok(unix.Statx(unix.AT_FDCWD, r.path("log"), unix.AT_STATX_FORCE_SYNC, unix.STATX_SIZE, &st))
	if !injected.Load() || st.Size != 5 {
		t.Fatalf("fault injected: %v, size %d; want true and 5", injected.Load(), st.Size)
	}
}
