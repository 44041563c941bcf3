package vfs

import (
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/memcluster"
)

// second starts another mount of the same file system.
func (m *testFS) second() *testFS { return m.mount(m.t, m.config) }

func (m *testFS) writeAt(h *Handle, off int, s string) {
	m.t.Helper()
	m.ok(h.Write(Caller{}, []byte(s), int64(off), unix.O_RDWR, false))
}

func (m *testFS) truncateTo(h *Handle, size uint64) {
	m.t.Helper()
	m.ok(m.truncate(requester{h: h}, h.file, h.node, size))
}

func (m *testFS) closeFile(h *Handle) {
	m.t.Helper()
	m.ok(h.Flush(Caller{}, 0))
	h.Release()
}

// put opens a file with more flags, writes at an offset and closes it.
func (m *testFS) put(name string, flags uint32, off int, s string) {
	m.t.Helper()
	h := m.open(name, unix.O_RDWR|flags)
	m.writeAt(h, off, s)
	m.closeFile(h)
}

// reads checks the size and content of an open file, as fstat(2) and read(2) do.
func (m *testFS) reads(h *Handle, want string) {
	m.t.Helper()
	a, err := m.GetAttr(m.ctx, h.node, false)
	m.ok(err)
	p := make([]byte, len(want)+1)
	n, view, err := h.Read(p, 0)
	if view != nil {
		n = copy(p, slices.Concat(view.Slices...))
		view.Release()
	}
	if err != nil || string(p[:n]) != want || a.Size != int64(n) {
		m.t.Fatalf("read %.100q of %d bytes, %v; want %.100q", p[:n], a.Size, err, want)
	}
}

// once has something happen at the next call of op.
func (m *testFS) once(op string, do func() error) {
	m.hook.Set(func(c memcluster.Call) error {
		if c.Op != op {
			return nil
		}
		m.hook.Set(nil)
		return do()
	})
}

// lockFile takes a flock(2).
func (m *testFS) lockFile(h *Handle) {
	m.t.Helper()
	m.tryLock(h, flock(1, true), nil)
}

// TestMerge: two mounts change a file before either publishes it. The last close used to win whole, so one of two ranks
// lost its part.
func TestMerge(t *testing.T) {
	type change func(*testFS, *Handle)
	at := func(off int, s string) change { return func(m *testFS, h *Handle) { m.writeAt(h, off, s) } }
	add := func(s string) change { return func(m *testFS, h *Handle) { m.append(h, s) } }
	cut := func(size uint64) change { return func(m *testFS, h *Handle) { m.truncateTo(h, size) } }
	const large = 3 * spool.MinMemory // a stream
	a, b := strings.Repeat("a", large), strings.Repeat("b", large)
	for _, c := range []struct {
		name, old    string
		theirs, mine []change // in this order
		want         string
	}{
		{"disjoint writes", "......", []change{at(0, "T")}, []change{at(5, "M")}, "T....M"},
		{"the later of overlapping bytes", "....", []change{at(0, "TT")}, []change{at(1, "MM")}, "TMM."},
		{"a write and an append", "..", []change{add("T")}, []change{at(0, "m"), add("M")}, "m.TM"},
		{"a truncation", "......", []change{at(0, "T"), add("T")}, []change{cut(3), at(2, "M")}, "T.M"},
		{"their truncation", "......", []change{cut(2)}, []change{at(3, "M")}, "..\x00M"},
		{"ranks in a new file", "", []change{at(2, "TT")}, []change{cut(4), at(0, "MM")}, "MMTT"},
		{"ranks that truncate", "......", []change{cut(0), at(0, "T")}, []change{cut(0), at(1, "M")}, "TM"},
		{"ranks that stream", "", []change{at(0, a)}, []change{at(large, b)}, a + b},
		{"two copies", "old", []change{cut(0), at(0, "TTTT")}, []change{cut(0), at(0, "MM")}, "MM"},
		{"two copies that stream", "old", []change{cut(0), at(0, a+"a")}, []change{cut(0), at(0, b)}, b},
		{"discarded content stays away", "..", []change{at(0, "T")}, []change{cut(0), at(3, "M")}, "\x00\x00\x00M"},
		{"a truncation to nothing", "..", []change{add("T")}, []change{cut(0)}, ""},
		{"an unwritten new file", "", []change{at(0, "T")}, nil, "T"},
	} {
		t.Run(c.name, func(t *testing.T) {
			runTwo(t, true, func(m, other *testFS) {
				if c.old != "" {
					m.put("f", 0, 0, c.old)
				}
				mine, theirs := m.open("f", unix.O_RDWR), other.open("f", unix.O_RDWR)
				for _, do := range c.theirs {
					do(other, theirs)
				}
				for _, do := range c.mine {
					do(m, mine)
				}
				other.closeFile(theirs)
				m.ok(mine.Fsync())
				m.published("f", c.want)
				m.reads(mine, c.want)
				other.reads(other.open("f", unix.O_RDONLY), c.want)
			})
		})
	}
}

// TestIndeterminateChangeIsNotRepeated: a truncation whose commit took effect is not applied to a later version again.
func TestIndeterminateChangeIsNotRepeated(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.put("f", 0, 0, "....")
		h := m.open("f", unix.O_RDWR)
		m.truncateTo(h, 2)
		m.once("Closed", func() error { return eggs.Indeterminate })
		if err := h.Fsync(); eggs.KindOf(err) != eggs.Indeterminate {
			m.t.Fatalf("fsync: %v, want Indeterminate", err)
		}
		m.writeAt(h, 0, "M")
		m.second().appendLine("f", "T")
		m.closeFile(h)
		m.published("f", "M.T")
	})
}

// TestLocalLockRefusesMerge: a change under a lock that the other mount could not see fails, and does not take the
// name. It used to replace the other mount's version, whose fsync(2) had succeeded. That holds also if the mount has
// noticed the other version before the write, which may depend on an earlier read.
func TestLocalLockRefusesMerge(t *testing.T) {
	for _, noticed := range []bool{false, true} {
		runChangeable(t, func(m *testFS) {
			m.config.LocalLocks = true
			m.put("db", 0, 0, "....")
			h := m.open("db", unix.O_RDWR)
			m.lockFile(h)
			m.second().put("db", 0, 0, "T")
			if noticed {
				m.Poll()
			}
			m.writeAt(h, 3, "M")
			if err := h.Fsync(); eggs.KindOf(err) != eggs.Stale {
				m.t.Fatalf("fsync: %v, want Stale", err)
			}
			h.Release()
			m.published("db", "T...")
			if want := "T..M"; !m.hasVersion("db", want) {
				m.t.Errorf("no version has %q", want)
			}
			m.put("db", 0, 1, "m")
			m.published("db", "Tm..")
		})
	}
}

// TestLocalLockTakenAgain: a change that may rest on what another mount has replaced is refused, also if the program
// has unlocked and locked the file since.
func TestLocalLockTakenAgain(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.config.LocalLocks = true
		m.put("db", 0, 0, "....")
		h := m.open("db", unix.O_RDWR)
		m.lockFile(h)
		m.second().put("db", 0, 0, "T")
		m.Poll()
		m.writeAt(h, 3, "M")
		m.ok(h.Unlock(flock(1, true)))
		m.lockFile(h)
		m.fails("fsync", h.Fsync(), eggs.Stale)
		m.published("db", "T...")
	})
}

// versions returns the earlier versions of a name in the root, oldest first.
func (m *testFS) versions(name string) []client.Version {
	m.t.Helper()
	all, err := m.other.Versions(m.ctx, eggs.Root, name)
	m.ok(err)
	return slices.DeleteFunc(all, func(v client.Version) bool { return v.To == 0 })
}

func (m *testFS) hasVersion(name, want string) bool {
	for _, v := range m.versions(name) {
		if r, err := m.other.Open(m.ctx, v.Target); err == nil && r.Size() == int64(len(want)) {
			p := make([]byte, len(want))
			if _, _ = r.ReadAt(p, 0); string(p) == want {
				return true
			}
		}
	}
	return false
}

// TestCatchUp: who wins a lock sees the newest version, whatever the state of the file, and may then change it.
func TestCatchUp(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		other := m.second()
		m.put("read", 0, 0, "...")
		m.put("changed", 0, 0, "...")
		read, changed := m.open("read", unix.O_RDONLY), m.open("changed", unix.O_RDWR)
		created := m.open("new", unix.O_RDWR)
		m.writeAt(changed, 2, "M")
		for name, c := range map[string]struct {
			h    *Handle
			want string
		}{"read": {read, "T.."}, "changed": {changed, "T.M"}, "new": {created, "T"}} {
			other.put(name, 0, 0, "T")
			m.lockFile(c.h)
			m.reads(c.h, c.want)
			if c.h.mayWrite() {
				m.writeAt(c.h, 0, "t")
				m.closeFile(c.h)
				m.published(name, "t"+c.want[1:])
			}
		}
	})
}

// TestLogMovedToAnotherDirectory: the lines of an open log follow it. If it is removed in a directory where the mount
// has not seen it, write(2) fails, since shells ignore an error of close(2).
func TestLogMovedToAnotherDirectory(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		old, err := m.Mkdir(Caller{}, eggs.Root, "old", 0o755)
		m.ok(err)
		m.appendLine("log", "one\n")
		h := m.open("log", toAppend)
		for _, move := range [][2]eggs.InodeID{{eggs.Root, old.ID}, {old.ID, eggs.Root}} {
			m.ok(m.other.Rename(m.ctx, move[0], "log", move[1], "log", false))
			m.append(h, "more\n")
			m.Poll()
		}
		m.published("log", "one\nmore\nmore\n")

		m.ok(m.other.Rename(m.ctx, eggs.Root, "log", old.ID, "log", false))
		m.ok(m.other.Unlink(m.ctx, old.ID, "log", 0))
		m.Poll()
		if err := h.Write(Caller{}, []byte("x"), 0, toAppend, false); eggs.KindOf(err) != eggs.Stale {
			m.t.Errorf("write: %v, want Stale", err)
		}
	})
}

// TestCloseBesideIdleHandle: close(2) publishes although the process has opened the file twice, and a child has closed
// its copy of the other descriptor. That one counted as closed, so this close was taken for that of a duplicate.
func TestCloseBesideIdleHandle(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		held := procfs.Nobody
		m.procs = scripted{held: &held}
		m.ok(m.open("f", unix.O_WRONLY).Flush(Caller{}, 0))
		h := m.open("f", toAppend)
		m.append(h, "line\n")
		held = procfs.Itself
		m.ok(h.Flush(Caller{}, 0))
		m.published("f", "line\n")
	})
}
