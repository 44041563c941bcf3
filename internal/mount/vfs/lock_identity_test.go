package vfs

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// inBothModes runs a test for write-once and changeable files, which are opened for reading or for writing, too.
func inBothModes(t *testing.T, test func(a, b *lockMount, flags uint32)) {
	for _, changeable := range []bool{false, true} {
		for _, flags := range []uint32{unix.O_RDONLY, unix.O_RDWR} {
			t.Run(fmt.Sprintf("changeable %v, flags %d", changeable, flags), func(t *testing.T) {
				runMounts(t, changeable, func(a, b *lockMount) { test(a, b, flags) })
			})
		}
	}
}

func (m *lockMount) rename(from string, dir eggs.InodeID, to string) error {
	return m.Rename(m.ctx, Caller{}, eggs.Root, from, dir, to, 0)
}

// TestLockSurvivesRenameElsewhere: a mount renamed a file that another one had locked, and locked the new name too.
func TestLockSurvivesRenameElsewhere(t *testing.T) {
	inBothModes(t, func(a, b *lockMount, flags uint32) {
		b.put("old", "x")
		x := a.open("old", flags)
		a.tryLock(x, flock(1, true), nil)
		a.tryLock(x, byteLock(1, 5, 9, true), nil)
		b.ok(b.rename("old", eggs.Root, "new"))
		y := b.open("new", flags)
		b.tryLock(y, flock(1, true), syscall.EAGAIN)
		b.tryLock(y, byteLock(1, 0, 4, true), nil)
		if _, found, err := y.TestLock(nil, byteLock(1, 9, 9, false)); !found {
			b.t.Errorf("F_GETLK finds no lock: %v", err)
		}
		result := b.awaitLock(y, flock(1, true), nil)
		a.ok(x.Unlock(flock(1, true)))
		result(nil)
		a.tryLock(x, flock(1, false), syscall.EAGAIN) // it has had the file open since before the rename
		x.Release()
		y.Release()
		a.noLocksLeft()
		b.noLocksLeft()
	})
}

// TestLockSurvivesMoveElsewhere: the same for a move to another directory, which does not have the file's locks.
func TestLockSurvivesMoveElsewhere(t *testing.T) {
	inBothModes(t, func(a, b *lockMount, flags uint32) {
		dir, err := b.Mkdir(Caller{}, eggs.Root, "dir", 0o755)
		b.ok(err)
		openMoved := func(name string) *Handle {
			e, err := b.Lookup(b.ctx, Caller{}, dir.ID, name)
			b.ok(err)
			h, err := b.openFound(dentry{dir.ID, name}, e, flags)
			b.ok(err)
			return h
		}
		b.put("f", "x")
		x := a.open("f", flags)
		a.tryLock(x, flock(1, true), nil)
		a.tryLock(x, byteLock(1, 5, 9, true), nil)
		b.ok(b.rename("f", dir.ID, "moved"))
		b.ok(b.Rename(b.ctx, Caller{}, dir.ID, "moved", dir.ID, "f", 0))
		y := openMoved("f")
		b.tryLock(y, flock(1, true), syscall.EAGAIN)
		if _, found, err := y.TestLock(nil, byteLock(1, 9, 9, false)); !found {
			b.t.Errorf("F_GETLK finds no lock: %v", err)
		}
		a.ok(x.Unlock(byteLock(1, 5, 9, true)))
		result := b.awaitLock(y, flock(1, true), nil)
		a.ok(x.Unlock(flock(1, true)))
		result(nil)
		a.tryLock(x, flock(1, true), syscall.EAGAIN)

		b.put("job", "first")
		b.ok(b.rename("job", dir.ID, "job"))
		b.put("job", "second")
		a.tryLock(a.open("job", flags), flock(3, true), nil)
		b.tryLock(openMoved("job"), flock(3, true), nil) // its old name has another file

		b.put("g", "x")
		a.tryLock(a.open("g", flags), flock(2, true), nil)
		b.ok(b.api.Rename(b.ctx, eggs.Root, "g", dir.ID, "g", false)) // as "eggs mv", which ignores locks
		a.Poll()
		b.tryLock(openMoved("g"), flock(2, true), syscall.EAGAIN)
	})
}

// TestLockOfOverwriteFollowsMove: the lock of an unpublished overwrite follows the file that it will replace, also if
// the move ignores locks, as "eggs mv" does.
func TestLockOfOverwriteFollowsMove(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		dir, err := b.Mkdir(Caller{}, eggs.Root, "dir", 0o755)
		b.ok(err)
		b.put("f", "x")
		a.tryLock(a.open("f", toCopy), flock(1, true), nil)
		b.ok(b.api.Rename(b.ctx, eggs.Root, "f", dir.ID, "f", false))
		a.Poll()
		e, err := b.Lookup(b.ctx, Caller{}, dir.ID, "f")
		b.ok(err)
		moved, err := b.openFound(dentry{dir.ID, "f"}, e, unix.O_RDONLY)
		b.ok(err)
		b.tryLock(moved, flock(1, true), syscall.EAGAIN)
	})
}

// TestMoveIgnoresLocks: the move of an unlocked file waited for the eviction of an unreachable mount that had the
// delegation for its directory's locks.
func TestMoveIgnoresLocks(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		dir, err := a.Mkdir(Caller{}, eggs.Root, "dir", 0o755)
		a.ok(err)
		b.put("other", "x")
		b.put("lock", "x")
		lock := b.open("lock", unix.O_RDONLY)
		for range 300 { // long enough to get the delegation
			b.tryLock(lock, flock(1, true), nil)
			b.ok(lock.Unlock(flock(1, true)))
			time.Sleep(20 * time.Millisecond)
		}
		b.tryLock(lock, flock(1, true), nil)
		b.cut(true)
		err = a.rename("other", dir.ID, "other")
		b.cut(false)
		a.ok(err)
		a.tryLock(a.open("lock", unix.O_RDONLY), flock(1, true), syscall.EAGAIN)
	})
}

// TestSuccessorIsNotLocked: after another mount had removed a locked write-once file, a new file of that name counted as
// locked on the holder's mount.
func TestSuccessorIsNotLocked(t *testing.T) {
	inBothModes(t, func(a, b *lockMount, flags uint32) {
		b.put("L", "old")
		old := a.open("L", flags)
		a.tryLock(old, flock(1, true), nil)
		b.ok(b.Unlink(Caller{}, eggs.Root, "L"))
		b.put("L", "new")
		for range 2 {
			next := a.open("L", flags)
			a.tryLock(next, flock(2, true), nil)
			a.tryLock(a.open("L", flags), flock(3, true), syscall.EAGAIN)
			a.reads(old, "old")
			next.Release()
		}
	})
}

// TestReaderOfMappedLockFile: LMDB maps its lock file and holds a read lock on it. A second reader on another mount hung
// until the first one exited.
func TestReaderOfMappedLockFile(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		a.put("lock.mdb", "x")
		x, y := a.open("lock.mdb", unix.O_RDWR), b.open("lock.mdb", unix.O_RDWR)
		read, write := byteLock(1, 0, 0, false), byteLock(1, 0, 0, true)
		a.tryLock(x, write, nil)
		a.processes.mapped = x.node
		a.tryLock(x, read, nil)
		time.AfterFunc(time.Minute, func() { _ = x.Unlock(read) })
		if err := y.Lock(nil, read, true); err != syscall.ENOLCK || !strings.Contains(b.logged.String(), "mapped") {
			t.Fatalf("the second reader: %v, want ENOLCK and its cause in the log %q", err, b.logged)
		}
		b.ok(y.Lock(nil, write, true)) // a writer waits, as on a local disk
		b.ok(y.Unlock(write))

		a.tryLock(x, write, nil) // and a reader waits for a writer
		time.AfterFunc(time.Minute, func() { _ = x.Unlock(write) })
		b.ok(y.Lock(nil, read, true))
	})
}

// TestReaderWaitsForUpgradedLock: a read lock of a mapped file that became a write lock still counted as widened, so a
// reader on another mount failed with ENOLCK instead of waiting.
func TestReaderWaitsForUpgradedLock(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		a.put("db", "x")
		x, y := a.open("db", unix.O_RDWR), b.open("db", unix.O_RDONLY)
		read, write := byteLock(1, 0, 0, false), byteLock(1, 0, 0, true)
		a.processes.mapped = x.node
		a.tryLock(x, read, nil)
		a.tryLock(x, write, nil)
		a.tryLock(x, byteLock(1, 5, 5, false), nil)
		time.AfterFunc(time.Minute, func() { _ = x.Unlock(write) })
		start := time.Now()
		if err := y.Lock(nil, read, true); err != syscall.ENOLCK || time.Since(start) < time.Minute {
			t.Errorf("%v after %v, want ENOLCK when only the read lock is left", err, time.Since(start))
		}
	})
}

// TestReaderBesidePIDLock: a reader of LMDB also holds a write lock on the byte at its pid. It then counted as a writer,
// and a reader on another mount waited until it exited.
func TestReaderBesidePIDLock(t *testing.T) {
	for end, want := range map[uint64]error{4711: syscall.ENOLCK, 4712: nil} { // a longer range is a writer's
		runMounts(t, true, func(a, b *lockMount) {
			a.put("lock.mdb", "x")
			x, y := a.open("lock.mdb", unix.O_RDWR), b.open("lock.mdb", unix.O_RDWR)
			read := byteLock(1, 0, 0, false)
			a.processes.mapped = x.node
			a.tryLock(x, read, nil)
			a.tryLock(x, byteLock(1, 4711, end, true), nil)
			exit := time.AfterFunc(time.Minute, func() { _ = x.Unlock(byteLock(1, 0, lastByte, false)) })
			defer exit.Stop()
			if err := y.Lock(nil, read, true); err != want {
				t.Errorf("beside a write lock of 4711-%d: %v, want %v", end, err, want)
			}
		})
	}
}
