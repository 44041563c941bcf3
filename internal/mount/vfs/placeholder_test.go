package vfs

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/wire"
)

const toReserve = unix.O_RDWR | unix.O_EXCL

func (m *testFS) createExclusive(c Caller, name string) error {
	_, _, err := m.Create(m.ctx, c, eggs.Root, name, toReserve, 0o644)
	return err
}

func (m *testFS) renameNoReplace(from, to string) error {
	return m.Rename(m.ctx, Caller{}, eggs.Root, from, eggs.Root, to, unix.RENAME_NOREPLACE)
}

// openExisting is open(2) without O_CREAT.
func (m *testFS) openExisting(c Caller, name string, flags uint32) *Handle {
	m.t.Helper()
	e, err := m.Lookup(m.ctx, c, eggs.Root, name)
	m.ok(err)
	h, err := m.Open(m.ctx, c, e.ID, flags)
	m.ok(err)
	return h
}

// openRefused opens a name after O_EXCL has failed.
func (m *testFS) openRefused(name string, flags uint32) *Handle {
	m.t.Helper()
	m.fails("O_EXCL", m.createExclusive(Caller{}, name), eggs.Exist)
	return m.openExisting(Caller{}, name, flags)
}

func (m *testFS) lacks(c Caller, name string) {
	m.t.Helper()
	_, err := m.Lookup(m.ctx, c, eggs.Root, name)
	m.fails("lookup", err, eggs.NotExist)
}

func (m *testFS) readFails(h *Handle, want eggs.Kind) {
	m.t.Helper()
	_, _, err := h.Read(make([]byte, 1), 0)
	m.fails("read", err, want)
}

// TestTakenNameCanBeOpened: a program that is refused a name can open and lock it, although the other mount has not
// published the file. It got EEXIST and then ENOENT. Its close leaves the name to the other mount.
func TestTakenNameCanBeOpened(t *testing.T) {
	reservations := map[string]func(m *lockMount, name string) *Handle{
		"O_EXCL": func(m *lockMount, name string) *Handle { return m.open(name, toReserve) },
		"RENAME_NOREPLACE": func(m *lockMount, name string) *Handle {
			h := m.open("temporary", toReserve)
			m.ok(m.renameNoReplace("temporary", name))
			return h
		},
	}
	attempts := map[string]func(m *lockMount, name string) error{
		"O_EXCL": func(m *lockMount, name string) error { return m.createExclusive(Caller{}, name) },
		"rename of an open file": func(m *lockMount, name string) error {
			defer m.close(m.open("open", unix.O_RDWR))
			return m.renameNoReplace("open", name)
		},
		"rename of a locked file": func(m *lockMount, name string) error {
			h := m.open("locked", unix.O_RDWR)
			defer m.close(h)
			m.lockFile(h)
			return m.renameNoReplace("locked", name)
		},
		"mkdir": func(m *lockMount, name string) error {
			_, err := m.Mkdir(Caller{}, eggs.Root, name, 0o755)
			return err
		},
		"symlink": func(m *lockMount, name string) error {
			_, err := m.Symlink(Caller{}, eggs.Root, name, "target")
			return err
		},
		"mknod": func(m *lockMount, name string) error {
			_, err := m.Mknod(Caller{}, eggs.Root, name, 0o644, eggs.Special{})
			return err
		},
		"link": func(m *lockMount, name string) error {
			_, err := m.Link(Caller{}, m.appendLine(name+" source", "x"), eggs.Root, name)
			return err
		},
	}
	for _, changeable := range []bool{false, true} {
		runMounts(t, changeable, func(a, b *lockMount) {
			for reservation, reserve := range reservations {
				for attempt, try := range attempts {
					a, b = b, a // only one has write-behind
					name := fmt.Sprint(reservation, " and ", attempt)
					held := reserve(a, name)
					a.tryLock(held, flock(1, false), nil)
					b.fails(name, try(b, name), eggs.Exist)
					h := b.openExisting(Caller{}, name, unix.O_RDWR)
					b.tryLock(h, flock(2, true), unix.EAGAIN)
					b.tryLock(h, flock(2, false), nil)
					b.close(h)
					a.write(held, "content")
					a.close(held)
					b.has(name, "content")
				}
			}
		})
	}
}

// TestLockedNameIsTaken: RENAME_NOREPLACE of a locked file finds the name of another mount's unpublished lock file
// taken, and can open it. It failed with EBUSY.
func TestLockedNameIsTaken(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		a.lockFile(a.open("L", unix.O_RDWR))
		b.lockFile(b.open("temporary", unix.O_RDWR))
		b.fails("rename", b.renameNoReplace("temporary", "L"), eggs.Exist)
		b.reads(b.openExisting(Caller{}, "L", unix.O_RDWR), "")
	})
}

// TestPlaceholderShowsNoPartialFile: only the refused program finds the name. It neither reads nor changes the file
// before it is published, and reads all of it afterwards.
func TestPlaceholderShowsNoPartialFile(t *testing.T) {
	for _, changeable := range []bool{false, true} {
		runMounts(t, changeable, func(a, b *lockMount) {
			refused, held := Caller{PID: 10}, a.open("f", unix.O_WRONLY|unix.O_EXCL)
			a.write(held, "half")
			b.fails("O_EXCL", b.createExclusive(refused, "f"), eggs.Exist)
			h := b.openExisting(refused, "f", unix.O_RDONLY)
			b.lacks(Caller{PID: 20}, "f")
			b.lacks(Caller{PID: 10, UID: 1}, "f")
			b.readFails(h, eggs.NotExist)
			_, err := b.SetAttr(refused, h.node, nil, nil, client.SetAttr{MtimeNow: true, AtimeNow: true})
			b.ok(err) // as touch(1) does
			b.ok(h.Fsync())
			b.fails("truncate", b.resizeNode(h.node, 0), eggs.NotExist)
			b.fails("setxattr", b.SetXattr(h.node, "user.a", nil, false, false), eggs.NotExist)
			a.write(held, "the whole")
			a.close(held)
			b.reads(h, "the whole")
		})
	}
}

// TestPlaceholderChecksMode: a placeholder gives no access to a file that its user may not open.
func TestPlaceholderChecksMode(t *testing.T) {
	user := Caller{UID: 1, GID: 1}
	for name, test := range map[string]func(m *lockMount, h *Handle, publish func()){
		"read": func(m *lockMount, h *Handle, publish func()) {
			publish()
			m.readFails(h, eggs.Permission)
		},
		"lock": func(m *lockMount, h *Handle, publish func()) {
			publish()
			m.lockFile(h)
			m.readFails(h, eggs.Permission)
		},
		"write": func(m *lockMount, h *Handle, publish func()) {
			publish()
			want := eggs.ReadOnly // as for any second writer
			if h.file.isChangeable() {
				want = eggs.Permission
			}
			m.fails("write", h.Write(user, []byte("X"), 0, unix.O_RDWR, false), want)
			m.close(h)
		},
		"touch": func(m *lockMount, h *Handle, publish func()) {
			publish()
			_, err := m.SetAttr(user, h.node, nil, nil, client.SetAttr{MtimeNow: true})
			m.fails("futimens", err, eggs.Permission)
		},
		"lock after a truncation": func(m *lockMount, h *Handle, publish func()) {
			m.truncateTo(h, 0)
			publish()
			m.lockFile(h)
			if h.file.isChangeable() { // it has written nothing, so it would follow the other file
				m.readFails(h, eggs.Permission)
			} else {
				m.reads(h, "")
			}
		},
		"write before the publish": func(m *lockMount, h *Handle, publish func()) {
			m.fails("write", h.Write(user, []byte("X"), 6, unix.O_RDWR, false), eggs.Permission)
			publish()
			m.readFails(h, eggs.Permission)
		},
	} {
		for _, changeable := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", changeable ", changeable), func(t *testing.T) {
				runMounts(t, changeable, func(a, b *lockMount) {
					_, held, err := a.Create(a.ctx, Caller{}, eggs.Root, "f", unix.O_WRONLY|unix.O_EXCL, 0o600)
					a.ok(err)
					b.fails("O_EXCL", b.createExclusive(user, "f"), eggs.Exist)
					test(b, b.openExisting(user, "f", unix.O_RDWR), func() {
						a.write(held, "secret")
						a.close(held)
					})
					a.has("f", "secret")
				})
			})
		}
	}
}

// TestPlaceholderEndsWithReservation: the name is free again when its holder removes it, or is overdue.
func TestPlaceholderEndsWithReservation(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		for _, name := range []string{"removed", "overdue"} {
			a.open(name, toReserve)
			b.close(b.openRefused(name, unix.O_RDWR))
		}
		a.ok(a.Unlink(Caller{}, eggs.Root, "removed"))
		b.lacks(Caller{}, "removed")
		a.cut(true)
		defer a.cut(false)
		time.Sleep(wire.RegistrationOverdue + 2*time.Second)
		b.lacks(Caller{}, "overdue")
		time.Sleep(nodes.RetryTimeout)
		if files, names := b.Stats().Files, len(b.refusals.byName); files+names > 0 {
			t.Errorf("%d placeholders and %d refusals are left", files, names)
		}
	})
}

// TestChangeOfChangeablePlaceholder: a write waits for the other mount's first version, and changes that.
func TestChangeOfChangeablePlaceholder(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		held := a.open("log", toAppend|unix.O_EXCL)
		a.append(held, "first\n")
		h := b.openRefused("log", toAppend)
		time.AfterFunc(pollInterval, a.Poll)
		b.append(h, "second\n")
		if same := b.openExisting(Caller{}, "log", unix.O_RDONLY); same.node != h.node {
			t.Errorf("the file has the nodes %v and %v", h.node, same.node)
		}
		b.close(h)
		a.append(held, "third\n")
		a.close(held)
		b.has("log", "first\nsecond\nthird\n")
	})
}

// TestChangeOfWriteOncePlaceholder: it is like a published file once the other mount has closed its own. Before that a
// write takes the name, as any create without O_EXCL does.
func TestChangeOfWriteOncePlaceholder(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		held := a.open("finished", toReserve)
		writes, truncates := b.openRefused("finished", unix.O_RDWR), b.openRefused("finished", unix.O_RDWR)
		a.write(held, "first")
		a.close(held)
		b.fails("write", writes.Write(Caller{}, []byte("x"), 0, unix.O_RDWR, false), eggs.ReadOnly)
		b.close(writes)
		b.truncateTo(truncates, 0)
		b.write(truncates, "new")
		b.close(truncates)
		a.has("finished", "new")

		held = a.open("open", toReserve)
		h := b.openRefused("open", unix.O_RDWR|unix.O_TRUNC)
		b.write(h, "second")
		b.close(h)
		a.close(held)
		a.has("open", "second")
	})
}

// TestLockOfPlaceholder: a program that has waited for the lock reads what its holder has published.
func TestLockOfPlaceholder(t *testing.T) {
	for _, changeable := range []bool{false, true} {
		runMounts(t, changeable, func(a, b *lockMount) {
			held := a.open("L", toReserve)
			a.lockFile(held)
			h := b.openRefused("L", unix.O_RDWR)
			a.write(held, "1")
			a.close(held)
			b.lockFile(h)
			b.reads(h, "1")
			b.truncateTo(h, 0)
			b.write(h, "2")
			b.close(h)
			a.has("L", "2")
		})
	}
}
