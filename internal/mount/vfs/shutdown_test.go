package vfs

import (
	"context"
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

func noRequests() <-chan struct{} { return inBackground(func() {}) }

// TestShutdownReportsStuckWriteback: only the kernel has what was stored through a mapping, so the file has no
// unpublished changes. When its writeback never ended, the shutdown reported no loss.
func TestShutdownReportsStuckWriteback(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("f", "old")
		m.open("f", unix.O_RDWR)
		stuck := make(chan struct{})
		defer close(stuck)
		m.kernel = hookedKernel{invalidating: func() { <-stuck }}
		err := m.Shutdown(noRequests)
		if !errors.Is(err, ErrTooLate) || !strings.Contains(err.Error(), "write back mapped pages of f: ") {
			m.t.Errorf("Shutdown: %v, want the loss of f", err)
		}
	})
}

// unconfirmedLocks is a cluster that does not confirm a mount's locks.
type unconfirmedLocks struct{ Backend }

func (unconfirmedLocks) CheckLocks(context.Context, eggs.InodeID) error { return eggs.Timeout }

// TestShutdownReportsWritebackWithoutLock: the pages of a locked file were refused silently if the lock was in doubt.
func TestShutdownReportsWritebackWithoutLock(t *testing.T) {
	runMounts(t, true, func(_, b *lockMount) {
		b.put("f", "old")
		h := b.open("f", unix.O_RDWR)
		b.tryLock(h, flock(1, true), nil)
		b.setBackend(unconfirmedLocks{b.api})
		err := b.Shutdown(func() <-chan struct{} {
			b.fails("writeback", h.Write(Caller{}, []byte("new"), 0, unix.O_RDWR, true), eggs.Timeout)
			return noRequests()
		})
		if err == nil || !strings.Contains(err.Error(), "write back mapped pages of f: ") {
			t.Errorf("Shutdown: %v, want the loss of f", err)
		}
	})
}
