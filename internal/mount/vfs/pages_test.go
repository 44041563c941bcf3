package vfs

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// refusesWrite checks that a write fails, and that the kernel is then told to drop the pages with its bytes.
func (m *testFS) refusesWrite(h *Handle, n int, want eggs.Kind) {
	m.t.Helper()
	synctest.Wait()
	var dropped atomic.Bool
	m.Pages().Kernel = hookedKernel{invalidating: func() { dropped.Store(true) }}
	m.fails("write", tryWrite(h, 0, n), want)
	synctest.Wait()
	if !dropped.Load() {
		m.t.Error("the kernel keeps the pages of a refused write")
	}
}

func TestWriteOverQuotaDropsPages(t *testing.T) {
	runInCluster(t, client.Options{}, quotaOf(100, true), func(m *testFS) {
		m.putElsewhere("f", "old")
		h := m.open("f", unix.O_RDWR)
		defer h.Release()
		m.refusesWrite(h, 101, eggs.Quota)
	})
}

// TestWriteAfterEvictionDropsPages: the pages of a failed commit would make a database look corrupt on this mount.
func TestWriteAfterEvictionDropsPages(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		a.put("db", "old")
		db, other := a.open("db", unix.O_RDWR), b.open("db", unix.O_RDWR)
		defer db.Release()
		a.tryLock(db, flock(1, true), nil)
		a.cut(true)
		b.ok(other.Lock(nil, flock(1, true), true))
		b.close(other)
		a.cut(false)
		a.fails("fsync", db.Fsync(), eggs.Evicted) // noticing the eviction drops the pages once
		a.refusesWrite(db, 3, eggs.Evicted)
	})
}

// TestLockDropsStalePagesOfOtherFiles: a stat(2) has moved a file to the newest version, and has yet to drop its pages.
// A lock of another file skipped it, so the holder read the old pages.
func TestLockDropsStalePagesOfOtherFiles(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		a.put("lock", "x")
		a.put("data", "old")
		lock, data := b.open("lock", unix.O_RDONLY), b.open("data", unix.O_RDWR)
		a.put("data", "new")
		b.ok(data.file.refresh(b.ctx))
		for _, state := range []string{"adopted", "already checked"} {
			b.tryLock(lock, flock(1, true), nil)
			if !data.inode.pages.Valid() {
				t.Errorf("the lock has left stale pages of a file that was %s", state)
			}
			b.ok(lock.Unlock(flock(1, true)))
			data.inode.pages.Outdated()
		}
	})
}
