package vfs

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/mount/closing"
)

func (m *testFS) saveWhole(name, content string) {
	m.t.Helper()
	h := m.open(name, unix.O_WRONLY|unix.O_TRUNC)
	m.writeAt(h, 0, content)
	m.closeFile(h)
}

// TestLockShowsOverwrite: a program that has opened a write-once file before its lock reads what the last holder has
// written. A file that a rename has replaced is another file, as on a local disk.
func TestLockShowsOverwrite(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.saveWhole("f", "one")
		h := a.open("f", unix.O_RDONLY)
		for _, writer := range []*testFS{a, b, b} {
			content := time.Now().String()
			writer.saveWhole("f", content)
			a.tryLock(h, flock(1, true), nil)
			a.reads(h, content)
			a.ok(h.Unlock(flock(1, true)))
		}
		b.saveWhole("f", "last")
		a.tryLock(h, flock(1, true), nil)
		a.ok(h.Unlock(flock(1, true)))
		b.saveWhole("g", "another file")
		b.ok(b.Rename(b.ctx, Caller{}, eggs.Root, "g", eggs.Root, "f", 0))
		a.tryLock(h, flock(1, true), nil)
		a.reads(h, "last")
	})
}

// TestWaitersFollowOverwrite: readers that wait for the lock keep no version.
func TestWaitersFollowOverwrite(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.saveWhole("f", "old")
		first, second, holder := a.open("f", unix.O_RDONLY), a.open("f", unix.O_RDONLY), b.open("f", unix.O_RDONLY)
		b.tryLock(holder, flock(1, true), nil)
		results := []func(error){a.awaitLock(first, flock(1, false), nil), a.awaitLock(second, flock(2, false), nil)}
		b.saveWhole("f", "new")
		b.ok(holder.Unlock(flock(1, true)))
		time.Sleep(time.Second)
		for i, h := range []*Handle{first, second} {
			results[i](nil)
			a.reads(h, "new")
		}
	})
}

// TestLargeUpdatesUnderLock: two mounts keep a file open, and take turns to read and replace it under its lock.
func TestLargeUpdatesUnderLock(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		content := strings.Repeat(".", maxPublishedAtUnlock)
		a.saveWhole("f", content)
		mounts, handles := []*testFS{a, b}, []*Handle{a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)}
		for _, i := range []int{0, 1, 0, 0, 1} {
			m, h := mounts[i], handles[i]
			m.tryLock(h, flock(1, true), nil)
			m.reads(h, content)
			content += "+"
			m.truncateTo(h, 0)
			m.writeAt(h, 0, content)
			m.ok(h.Unlock(flock(1, true)))
			m.published("f", content)
		}
	})
}

// TestUnlockHidesLargeCopy: a large file that replaces nothing that was read under the lock may be far from complete.
func TestUnlockHidesLargeCopy(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.saveWhole("f", "old")
		for _, flags := range []uint32{unix.O_RDWR | unix.O_TRUNC, unix.O_RDWR} {
			h := m.open("f", flags)
			m.tryLock(h, flock(1, true), nil)
			m.truncateTo(h, 0)
			m.writeAt(h, 0, strings.Repeat(".", maxPublishedAtUnlock+1))
			m.ok(h.Unlock(flock(1, true)))
			m.published("f", "old")
			m.truncateTo(h, 0)
			m.writeAt(h, 0, "old")
			m.closeFile(h)
		}
	})
}

// TestReaderKeyKeepsLockedVersion: such a lock excludes no writer, so its file stays as it is until the unlock. Programs
// that open the name meanwhile get the newest version.
func TestReaderKeyKeepsLockedVersion(t *testing.T) {
	runTwo(t, true, func(a, _ *testFS) {
		key, err := a.world.Key.IssueIn(0, auth.Reader, "reader")
		a.ok(err)
		dial, err := rpc.Dialer(a.options.Network, a.world.Key, 0)
		a.ok(err)
		c, err := client.New(client.Options{Router: a.world, Key: key, Dial: dial, Network: a.options.Network})
		a.ok(err)
		defer c.Close()
		reader, _, _ := a.polling(c)
		a.put("db", 0, 0, "one")
		h := reader.open("db", unix.O_RDONLY)
		reader.tryLock(h, byteLock(1, 0, 0, false), nil)
		for _, content := range []string{"two", "two and more"} {
			a.put("db", 0, 0, content)
			reader.Poll()
			later := reader.open("db", unix.O_RDONLY)
			reader.tryLock(later, byteLock(2, 0, 0, false), nil)
			reader.reads(later, content)
			later.Release()
			reader.tryLock(h, byteLock(1, 1, 1, false), nil)
			reader.reads(h, "one")
		}
		reader.ok(h.Unlock(byteLock(1, 0, 1, false)))
		reader.tryLock(h, byteLock(1, 0, 0, false), nil)
		reader.reads(h, "two and more")
	})
}

// TestUnlockSparesOthersCopy: one program's unlock does not show half of another's copy to the same name, even if that
// program had the lock earlier.
func TestUnlockSparesOthersCopy(t *testing.T) {
	for _, hadLock := range []bool{false, true} {
		runWriteOnce(t, func(m *testFS) {
			m.procs = twoProcesses{}
			m.putElsewhere("f", "old")
			lock, l, earlier := m.open("f", unix.O_RDONLY), flock(1, true), flock(2, true)
			l.PID, earlier.PID = 10, 20
			var h *Handle
			for h == nil { // the first OPEN is refused
				e, err := m.Lookup(m.ctx, Caller{PID: 20}, eggs.Root, "f")
				m.ok(err)
				if h, err = m.Open(m.ctx, Caller{PID: 20}, e.ID, toCopy); eggs.KindOf(err) != eggs.Stale {
					m.ok(err)
				}
			}
			m.ok(h.Write(Caller{PID: 20}, []byte("one"), 0, toCopy, false))
			want := "old"
			if hadLock {
				m.tryLock(h, earlier, nil)
				m.ok(h.Unlock(earlier))
				want = "one"
			}
			m.tryLock(lock, l, nil)
			m.ok(h.Write(Caller{PID: 20}, []byte(" half"), 3, toCopy, false))
			m.ok(lock.Unlock(l))
			m.published("f", want)
		})
	}
}

// TestLateReleaseSparesNextCopy: close(2) returns before the RELEASE that ends its lock, so the program may have begun
// to overwrite the file again.
func TestLateReleaseSparesNextCopy(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		lock := m.startCopy("f", "first")
		m.tryLock(lock, flock(1, true), nil)
		m.ok(lock.Flush(Caller{}, 0))
		next := m.startCopy("f", "half")
		lock.Release()
		m.published("f", "first")
		m.closeFile(next)
		m.published("f", "half")
	})
}

// TestLockShowsContinuedFile: a file that is written after its fsync(2) keeps its node, so later opens must not find
// the version that a lock has shown.
func TestLockShowsContinuedFile(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		w := a.open("f", unix.O_WRONLY)
		a.writeAt(w, 0, "1")
		a.ok(w.Fsync())
		h := b.open("f", unix.O_RDONLY)
		a.writeAt(w, 1, "2")
		a.ok(w.Fsync())
		b.tryLock(h, flock(1, true), nil)
		b.reads(h, "12")
		b.ok(h.Unlock(flock(1, true)))
		a.writeAt(w, 0, "3")
		a.closeFile(w)
		b.reads(b.open("f", unix.O_RDONLY), "32")
	})
}

// TestLockAfterCrashedHolder: what a killed program has left in a shared descriptor's file hides no later update.
func TestLockAfterCrashedHolder(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.putElsewhere("f", "old")
		killed, waiter := a.open("f", unix.O_RDWR), a.open("f", unix.O_RDWR)
		a.truncateTo(killed, 0)
		a.writeAt(killed, 0, "torn")
		killed.file.io.Lock()
		killed.file.on(closing.Crash)
		killed.file.io.Unlock()
		killed.Release()
		b.saveWhole("f", "new")
		a.tryLock(waiter, flock(1, true), nil)
		a.reads(waiter, "new")
		a.has("f", "new", "torn")
	})
}

// TestLockAwaitsLateRelease: a reader that is closed keeps no version, even if its own lock has found another reader.
func TestLockAwaitsLateRelease(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.saveWhole("f", "old")
		first, second := a.open("f", unix.O_RDONLY), a.open("f", unix.O_RDONLY)
		b.saveWhole("f", "new")
		a.tryLock(first, flock(1, true), nil)
		a.ok(first.Unlock(flock(1, true)))
		a.ok(first.Flush(Caller{}, 0))
		time.AfterFunc(3*closeTick, first.Release)
		a.tryLock(second, flock(2, true), nil)
		a.reads(second, "new")
	})
}
