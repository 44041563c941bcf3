package vfs

import (
	"context"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/claim"
	"eggsfs/wire"
)

var thread = Caller{PID: 1 << 30} // no process has this id

func (m *testFS) kind(what string, err error, want eggs.Kind) {
	m.t.Helper()
	if err == nil || eggs.KindOf(err) != want {
		m.t.Fatalf("%s: %v, want %v", what, err, want)
	}
}

func (m *testFS) mkdir(dir eggs.InodeID, name string) eggs.InodeID {
	m.t.Helper()
	e, err := m.Mkdir(thread, dir, name, 0o755)
	m.ok(err)
	return e.ID
}

func (m *testFS) createIn(c Caller, dir eggs.InodeID, name string) error {
	_, h, err := m.Create(m.ctx, c, dir, name, unix.O_WRONLY, 0o644)
	if err == nil {
		defer h.Release()
		m.append(h, "content")
		m.ok(h.Flush(c, 0))
	}
	return err
}

func (m *testFS) writeOnce() {
	m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
}

// TestChangesBelowMovedDirectory: after another mount's "mv out old", a write to out/sub/f landed in old. Each change
// is refused once. The second try passes, since the thread's working directory may be the moved one.
func TestChangesBelowMovedDirectory(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		sub := m.mkdir(m.mkdir(eggs.Root, "out"), "sub")
		m.ok(m.createIn(thread, sub, "f"))
		f, err := m.Lookup(m.ctx, thread, sub, "f")
		m.ok(err)
		m.ok(m.other.Rename(m.ctx, eggs.Root, "out", eggs.Root, "old", false))
		for _, c := range []struct {
			name   string
			change func() error
		}{
			{"create", func() error { return m.createIn(thread, sub, "g") }},
			{"mkdir", func() error { _, err := m.Mkdir(thread, sub, "d", 0o755); return err }},
			{"mknod", func() error { _, err := m.Mknod(thread, sub, "n", 0o644, eggs.Special{}); return err }},
			{"symlink", func() error { _, err := m.Symlink(thread, sub, "s", "f"); return err }},
			{"truncate", func() error { _, err := m.SetAttr(thread, f.ID, nil, new(uint64), client.SetAttr{}); return err }},
			{"open", func() error {
				h, err := m.Open(m.ctx, thread, f.ID, toAppend)
				if err == nil {
					h.Release()
				}
				return err
			}},
			{"rename", func() error { return m.Rename(m.ctx, thread, sub, "g", eggs.Root, "g", 0) }},
			{"rename into", func() error { return m.Rename(m.ctx, thread, eggs.Root, "g", sub, "g", 0) }},
			{"unlink", func() error { return m.Unlink(thread, sub, "g") }},
			{"rmdir", func() error { return m.Rmdir(m.ctx, thread, sub, "d") }},
		} {
			m.kind(c.name, c.change(), eggs.Stale)
			m.kind("another thread's create", m.createIn(Caller{PID: thread.PID + 1}, sub, "x"), eggs.Stale)
			m.nodes.Take(thread.PID+1, false)
			m.ok(c.change())
		}
		for range (pathMargin + 2*time.Second) / time.Second {
			time.Sleep(time.Second)
			_ = m.paths.check(m.ctx, thread.PID, sub) // every other one is refused
		}
		m.ok(m.createIn(thread, sub, "late"))
	})
}

// TestRetryCoversOnlyItsDirectory: a second try that made no change must not let the thread through another stale path.
func TestRetryCoversOnlyItsDirectory(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		a, b := m.mkdir(eggs.Root, "a"), m.mkdir(eggs.Root, "b")
		m.ok(m.other.Exchange(m.ctx, eggs.Root, "a", "b"))
		m.kind("create in a", m.createIn(thread, a, "f"), eggs.Stale)
		m.kind("create in b", m.createIn(thread, b, "f"), eggs.Stale)
	})
}

// TestPathIsCheckedAfterOutage: a thread had walked the path before a long outage, and its change passed unchecked.
func TestPathIsCheckedAfterOutage(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		dir := m.mkdir(eggs.Root, "out")
		m.ok(m.other.Rename(m.ctx, eggs.Root, "out", eggs.Root, "old", false))
		time.Sleep(10 * pathMargin)
		m.kind("create", m.createIn(thread, dir, "f"), eggs.Stale)
		time.Sleep(10 * pathMargin) // another thread waits although the loss has been noticed
		m.kind("another thread's create", m.createIn(Caller{PID: thread.PID + 1}, dir, "f"), eggs.Stale)
	})
}

// TestSecondMoveBetweenTries: a thread that used only its working directory got ESTALE twice.
func TestSecondMoveBetweenTries(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		job := m.mkdir(eggs.Root, "job")
		out := m.mkdir(job, "out")
		m.ok(m.other.Rename(m.ctx, job, "out", job, "old", false))
		m.kind("create", m.createIn(thread, out, "f"), eggs.Stale)
		m.ok(m.other.Rename(m.ctx, eggs.Root, "job", eggs.Root, "aside", false))
		m.ok(m.createIn(thread, out, "f"))
	})
}

// TestFormerNameIsChecked: one thread has walked the old path when another one looks the new name up.
func TestFormerNameIsChecked(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		dir, other := m.mkdir(eggs.Root, "out"), Caller{PID: thread.PID + 1}
		m.ok(m.other.Rename(m.ctx, eggs.Root, "out", eggs.Root, "old", false))
		_, err := m.Lookup(m.ctx, other, eggs.Root, "old")
		m.ok(err)
		m.ok(m.createIn(other, dir, "f"))
		m.kind("create", m.createIn(thread, dir, "g"), eggs.Stale)
		m.ok(m.createIn(thread, dir, "g"))
	})
}

// replaceOut has another mount move the directory out aside, and make a new one.
func (m *testFS) replaceOut(aside string) {
	m.t.Helper()
	m.ok(m.other.Rename(m.ctx, eggs.Root, "out", eggs.Root, aside, false))
	_, err := m.other.Mkdir(m.ctx, eggs.Root, "out", client.CreateOptions{Mode: 0o755})
	m.ok(err)
}

func (m *testFS) lookupInRoot(c Caller, name string) Entry {
	m.t.Helper()
	e, err := m.Lookup(m.ctx, c, eggs.Root, name)
	m.ok(err)
	return e
}

// TestCallAfterRefusedSecondTry: a directory was replaced before each of the two tries. The thread's next system call
// found the second one in the kernel's cache, passed for a second try, and changed it.
func TestCallAfterRefusedSecondTry(t *testing.T) {
	for _, timeout := range []time.Duration{time.Second, time.Hour} {
		runChangeable(t, func(m *testFS) {
			m.config.DirTimeout = timeout
			first := m.mkdir(eggs.Root, "out")
			m.replaceOut("first")
			m.kind("the first try", m.createIn(thread, first, "f"), eggs.Stale)
			time.Sleep(time.Millisecond)
			second, begun := m.lookupInRoot(thread, "out"), time.Now()
			m.replaceOut("second")
			m.kind("the second try", m.createIn(thread, second.ID, "f"), eggs.Stale)
			if waited := time.Since(begun); waited > maxExpiryWait {
				t.Fatalf("the second try took %v", waited)
			} else if waited < second.NameTimeout {
				m.kind("the next call, by the cached name", m.createIn(thread, second.ID, "g"), eggs.Stale)
			}
		})
	}
}

// TestWorkingDirectoryAfterUnusedRetry: the second try made no change, so the next call's first try may be taken for a
// last one. Its own second try must still reach a working directory that was moved.
func TestWorkingDirectoryAfterUnusedRetry(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		first := m.mkdir(eggs.Root, "out")
		m.replaceOut("first")
		m.kind("unlink", m.Unlink(thread, first, "f"), eggs.Stale)
		time.Sleep(time.Millisecond)
		cwd := m.lookupInRoot(thread, "out").ID
		m.replaceOut("second")
		m.kind("the first try", m.createIn(thread, cwd, "f"), eggs.Stale)
		m.ok(m.createIn(thread, cwd, "f"))
	})
}

// TestFormerNameAfterUnusedRetry: a second try that made no change turned the check of former names off for the
// thread's next call.
func TestFormerNameAfterUnusedRetry(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		first := m.mkdir(eggs.Root, "out")
		m.replaceOut("first")
		m.kind("unlink", m.Unlink(thread, first, "f"), eggs.Stale)
		second := m.lookupInRoot(thread, "out").ID
		m.replaceOut("second")
		m.lookupInRoot(Caller{PID: thread.PID + 1}, "second")
		m.kind("the first try", m.createIn(thread, second, "f"), eggs.Stale)
		m.ok(m.createIn(thread, second, "f"))
	})
}

// TestSecondTriesByNewName: a directory that the kernel knows takes the path. Every thread's second try may use it.
func TestSecondTriesByNewName(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		old, threads := m.mkdir(eggs.Root, "out"), []Caller{thread, {PID: thread.PID + 1}}
		m.mkdir(eggs.Root, "next")
		m.ok(m.other.Exchange(m.ctx, eggs.Root, "out", "next"))
		for _, c := range threads {
			m.kind("the first try", m.paths.check(m.ctx, c.PID, old), eggs.Stale)
		}
		for _, c := range threads {
			m.ok(m.paths.check(m.ctx, c.PID, m.lookupInRoot(c, "out").ID))
		}
	})
}

// TestOwnRenamesKeepPathsValid: the kernel knows of them.
func TestOwnRenamesKeepPathsValid(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		a, b := m.mkdir(eggs.Root, "a"), m.mkdir(eggs.Root, "b")
		m.ok(m.Rename(m.ctx, thread, eggs.Root, "a", eggs.Root, "c", 0))
		m.ok(m.Rename(m.ctx, thread, eggs.Root, "c", eggs.Root, "b", unix.RENAME_EXCHANGE))
		m.ok(m.createIn(thread, a, "f"))
		m.ok(m.createIn(thread, b, "f"))
	})
}

// TestRemovedDirectoryIsStale: a file that was created there was lost, and fchmod(2) gave EROFS.
func TestRemovedDirectoryIsStale(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		dir := m.mkdir(eggs.Root, "out")
		m.ok(m.other.Rmdir(m.ctx, eggs.Root, "out"))
		for range 2 {
			m.kind("create", m.createIn(thread, dir, "f"), eggs.Stale)
			m.kind("second create", m.createIn(thread, dir, "f"), eggs.Stale)
			_, err := m.Lookup(m.ctx, thread, dir, "f")
			m.kind("lookup", err, eggs.Stale)
			_, err = m.SetAttr(thread, dir, nil, nil, client.SetAttr{Mode: new(uint32)})
			m.kind("chmod", err, eggs.Stale)
			m.kind("setxattr", m.SetXattr(dir, "user.a", nil, false, false), eggs.Stale)
			time.Sleep(2 * pathMargin)
		}
	})
}

// lostReplies is a backend that reports an unknown outcome for changes of names, and applies them when it is told to.
type lostReplies struct {
	Backend
	apply *func() error
}

func (b lostReplies) Unlink(ctx context.Context, dir eggs.InodeID, name string, target eggs.InodeID) error {
	*b.apply = func() error { return b.Backend.Unlink(ctx, dir, name, target) }
	return eggs.Indeterminate
}

func (b lostReplies) Rename(ctx context.Context, a eggs.InodeID, from string, c eggs.InodeID, to string, no bool) error {
	*b.apply = func() error { return b.Backend.Rename(ctx, a, from, c, to, no) }
	return eggs.Indeterminate
}

// TestOpenFileFollowsUnknownOutcome: its close brought back a name that was removed or renamed.
func TestOpenFileFollowsUnknownOutcome(t *testing.T) {
	unlink := func(m *testFS) error { return m.Unlink(thread, eggs.Root, "f") }
	rename := func(m *testFS) error { return m.Rename(m.ctx, thread, eggs.Root, "f", eggs.Root, "g", 0) }
	for _, c := range []struct {
		change  func(*testFS) error
		applied bool
		want    []string
	}{{unlink, true, nil}, {unlink, false, []string{"f"}}, {rename, true, []string{"g"}}, {rename, false, []string{"f"}}} {
		runChangeable(t, func(m *testFS) {
			m.writeOnce()
			m.ok(m.createIn(thread, eggs.Root, "f"))
			h := m.open("f", unix.O_RDWR)
			defer h.Release()
			_, err := m.SetAttr(Caller{}, h.node, h, new(uint64), client.SetAttr{})
			m.ok(err)
			m.append(h, "new")
			var apply func() error
			m.setBackend(lostReplies{m.backend, &apply})
			m.kind("the change", c.change(m), eggs.Indeterminate)
			_, err = m.Lookup(m.ctx, thread, eggs.Root, "f") // before the request arrives
			m.ok(err)
			if c.applied {
				m.ok(apply())
			}
			m.ok(h.Flush(Caller{}, 0))
			if got := m.list(); !slices.Equal(got, c.want) {
				t.Fatalf("the names are %q, want %q", got, c.want)
			}
			for _, name := range c.want {
				m.published(name, "new")
			}
		})
	}
}

func (m *testFS) list() (names []string) {
	d := m.OpenDir(eggs.Root)
	defer d.Close()
	m.ok(d.Read(m.ctx, AfterDotDot, func(e DirEntry) bool {
		names = append(names, e.Name)
		return true
	}))
	return names
}

// TestListsFileRenamedOverRemovedName: a lookup found the open file, and the listing omitted it.
func TestListsFileRenamedOverRemovedName(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("f", "old")
		defer m.open("tmp", unix.O_WRONLY).Release()
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0))
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		if got := m.list(); !slices.Equal(got, []string{"f"}) {
			t.Errorf("the names are %q, want f", got)
		}
	})
}

// TestUnknownUnlinkSparesLaterFile: an unlink of unknown outcome was not applied. When another mount then removed the
// next file of that name, this one took that for its own unlink, and dropped the file's changes without a snapshot.
func TestUnknownUnlinkSparesLaterFile(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("f", "first")
		m.appendLine("g", "second")
		first := m.open("f", unix.O_RDONLY)
		defer first.Release()
		m.setBackend(lostReplies{m.backend, new(func() error)})
		m.kind("unlink", m.Unlink(thread, eggs.Root, "f"), eggs.Indeterminate)
		m.ok(m.other.Rename(m.ctx, eggs.Root, "g", eggs.Root, "f", false))
		h := m.open("f", toAppend)
		defer h.Release()
		m.append(h, " and more")
		m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
		m.ok(h.Flush(Caller{}, 0))
		if got := h.file.standing(); got != claim.Removed {
			t.Errorf("the file's state is %v, want that of an orphan, whose changes are kept", got)
		}
	})
}
