package vfs

import (
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// TestLockOfFileThatWasJustFilled: HDF5 finds a new file empty, and then locks it with LOCK_NB. If another mount's
// program ended in between, it got the lock, and initialized the file again.
func TestLockOfFileThatWasJustFilled(t *testing.T) {
	for name, c := range map[string]struct {
		stats, overlaps bool
		want            error
	}{
		"it has seen the size 0":       {stats: true, want: syscall.EAGAIN},
		"it has met the lock":          {overlaps: true, want: syscall.EAGAIN},
		"it knows nothing of its size": {},
	} {
		t.Run(name, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				first, other := m.open("f", unix.O_RDWR), m.second()
				m.lockFile(first)
				second := other.open("f", unix.O_RDWR)
				if c.stats {
					_, err := other.GetAttr(m.ctx, second.node, false)
					m.ok(err)
				}
				var request sync.WaitGroup
				lock := func() { other.tryLock(second, flock(2, true), c.want) }
				if c.overlaps {
					request.Go(lock)
					time.Sleep(remoteCloseTime / 5)
					synctest.Wait()
				}
				m.writeAt(first, 0, "data set")
				m.closeFile(first)
				if !c.overlaps {
					lock()
				}
				request.Wait()
				other.tryLock(second, flock(2, true), nil)
				other.reads(second, "data set")
			})
		})
	}
}
