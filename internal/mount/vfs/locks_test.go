package vfs

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func flock(owner uint64, write bool) Lock {
	return Lock{End: lastByte, Owner: owner, Write: write, Flock: true}
}

func byteLock(owner, start, end uint64, write bool) Lock {
	return Lock{Start: start, End: end, Owner: owner, Write: write}
}

// tryLock asks for a lock without waiting.
func (m *testFS) tryLock(h *Handle, l Lock, want error) {
	m.t.Helper()
	if err := h.Lock(nil, l, false); !errors.Is(err, want) {
		m.t.Fatalf("lock %+v: %v, want %v", l, err, want)
	}
}

// awaitLock asks for a lock that another owner has, and returns when the request waits.
func (m *testFS) awaitLock(h *Handle, l Lock, signal chan struct{}) (result func(want error)) {
	m.t.Helper()
	got := make(chan error, 1)
	go func() { got <- h.Lock(signal, l, true) }()
	time.Sleep(time.Second)
	if len(got) > 0 {
		m.t.Fatalf("lock %+v: %v, want it to wait", l, <-got)
	}
	return func(want error) {
		m.t.Helper()
		if err := <-got; !errors.Is(err, want) {
			m.t.Fatalf("lock %+v: %v, want %v", l, err, want)
		}
	}
}

func (m *testFS) noLocksLeft() {
	m.t.Helper()
	synctest.Wait()
	if t := &m.locks; len(t.waiting)+len(t.shared)+len(t.cluster.names) > 0 {
		m.t.Errorf("left: waiting %v, shares %v, names %v", t.waiting, t.shared, t.cluster.names)
	}
}

// TestLocks: the processes of one mount.
func TestLocks(t *testing.T) {
	for name, test := range map[string]func(m *testFS, a, b *Handle){
		"the two kinds": func(m *testFS, a, b *Handle) {
			m.tryLock(a, flock(1, true), nil)
			m.tryLock(b, byteLock(2, 0, 9, true), nil)
			m.tryLock(b, flock(3, false), syscall.EAGAIN)
		},
		"readers that want to write": func(m *testFS, a, b *Handle) {
			m.tryLock(a, flock(1, false), nil)
			m.tryLock(b, flock(2, false), nil)
			result := m.awaitLock(a, flock(1, true), nil)
			m.tryLock(b, flock(2, true), nil) // the other has lost what it had
			m.ok(b.Unlock(flock(2, true)))
			result(nil)
		},
		"a signal": func(m *testFS, a, b *Handle) {
			m.tryLock(a, flock(1, true), nil)
			signal := make(chan struct{})
			result := m.awaitLock(b, flock(2, true), signal)
			close(signal)
			result(syscall.EINTR)
		},
		"the end of the file that has it": func(m *testFS, a, b *Handle) {
			c := m.open("L", unix.O_RDWR)
			m.tryLock(c, flock(3, true), nil)
			c.closed.Store(releasing)
			time.AfterFunc(2*closeTicks*closeTick, c.Release) // however long RELEASE takes
			m.tryLock(a, flock(1, true), nil)
			m.ok(a.Flush(Caller{}, 0)) // but a child has it open still
			m.tryLock(b, flock(2, true), syscall.EAGAIN)
		},
		"two that wait for each other": func(m *testFS, a, b *Handle) {
			m.tryLock(a, byteLock(1, 0, 9, true), nil)
			m.tryLock(b, byteLock(2, 10, 19, true), nil)
			result := m.awaitLock(a, byteLock(1, 10, 19, true), nil)
			if err := b.Lock(nil, byteLock(2, 0, 9, true), true); err != syscall.EDEADLK {
				m.t.Errorf("got %v, want EDEADLK", err)
			}
			m.ok(b.Flush(Caller{}, 2))
			result(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				a, b := m.open("L", unix.O_RDWR), m.open("L", unix.O_RDWR)
				test(m, a, b)
				a.Release()
				b.Release()
				m.noLocksLeft()
			})
		})
	}
}

// TestTestLockAfterLastClose: F_OFD_GETLK reported a lock whose file was closed, because the kernel sends RELEASE after
// close(2) has returned.
func TestTestLockAfterLastClose(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		holder, tester := m.open("L", unix.O_RDWR), m.open("L", unix.O_RDWR)
		defer tester.Release()
		m.tryLock(holder, byteLock(1, 0, 9, true), nil)
		for _, isLast := range []bool{false, true} {
			m.ok(holder.Flush(Caller{}, 7)) // the lock's owner is the open file description, not this process
			if isLast {
				time.AfterFunc(closeTick, holder.Release)
			}
			if _, found, err := tester.TestLock(nil, byteLock(2, 0, 9, true)); found == isLast || err != nil {
				t.Errorf("last close: %t, but a lock is found: %t, %v", isLast, found, err)
			}
		}
	})
}
