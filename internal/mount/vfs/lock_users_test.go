package vfs

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

func (m *lockMount) openBy(pid uint32, name string, flags uint32) *Handle {
	m.t.Helper()
	e, err := m.Lookup(m.ctx, Caller{PID: pid}, eggs.Root, name)
	m.ok(err)
	h, err := m.Open(m.ctx, Caller{PID: pid}, e.ID, flags)
	m.ok(err)
	return h
}

// TestUnlockKnowsLocker: a large file is published at an unlock only if a user of the lock wrote it. The process that
// has locked is one, although another has opened the lock file, and the end of the lock names no process.
func TestUnlockKnowsLocker(t *testing.T) {
	const opener, locker = 7, 8
	for how, end := range map[string]func(*lockMount, *Handle){
		"unlock": func(m *lockMount, h *Handle) { m.ok(h.Unlock(flock(1, true))) },
		"close":  (*lockMount).close,
	} {
		runMounts(t, true, func(a, b *lockMount) {
			b.put("lock", "")
			b.put("data", strings.Repeat("o", maxPublishedAtUnlock+1))
			lock, data := b.openBy(opener, "lock", unix.O_RDWR), b.openBy(locker, "data", unix.O_RDWR)
			l := flock(1, true)
			l.PID = locker
			b.tryLock(lock, l, nil)
			b.ok(data.Write(Caller{PID: locker}, []byte("new"), 0, unix.O_RDWR, false))
			end(b, lock)
			t.Log(how)
			a.has("data", "new"+strings.Repeat("o", 97))
		})
	}
}

// TestLockKnowsExitedThread: a file that a thread of the locking process has opened catches up after that has exited.
func TestLockKnowsExitedThread(t *testing.T) {
	const locker = 7
	runMounts(t, true, func(a, b *lockMount) {
		b.put("lock", "")
		b.put("data", "old")
		lock, data := a.openBy(locker, "lock", unix.O_RDONLY), a.openBy(exitedThread+locker, "data", unix.O_RDONLY)
		b.put("data", "new")
		a.tryLock(lock, flock(1, false), nil)
		a.reads(data, "new")
	})
}

// TestUnlockKnowsExitedChild: a shell has a file open for writing, after a reader, and only a child of it has written.
// The child has exited, so nothing shows whose it was.
func TestUnlockKnowsExitedChild(t *testing.T) {
	const reader, shell, child = 6, 7, 8
	runMounts(t, true, func(a, b *lockMount) {
		b.put("lock", "")
		b.put("data", strings.Repeat("o", maxPublishedAtUnlock+1))
		b.openBy(reader, "data", unix.O_RDONLY)
		lock, data := b.openBy(shell, "lock", unix.O_RDWR), b.openBy(shell, "data", unix.O_RDWR)
		b.tryLock(lock, flock(1, true), nil)
		b.ok(data.Write(Caller{PID: child}, []byte("new"), 0, unix.O_RDWR, false))
		b.ok(lock.Unlock(flock(1, true)))
		a.has("data", "new"+strings.Repeat("o", 97))
	})
}
