package vfs

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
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
		m.Pages().Kernel = hookedKernel{invalidating: func() { <-stuck }}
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

// TestShutdownOverSlowLink: the shutdown saves a file for as long as its upload makes progress, and no longer. It gave
// up after 45 s in any case.
func TestShutdownOverSlowLink(t *testing.T) {
	for _, cut := range []bool{false, true} {
		runChangeable(t, func(m *testFS) {
			m.testCluster.options.Timeout = client.NoTimeout
			hard := m.mount(m.t, m.config)
			text := strings.Repeat("eggs", 2<<20)
			hard.appendLine("f", "old")
			hard.append(hard.open("f", unix.O_WRONLY|unix.O_APPEND), text)
			m.net.SetRate(mountHost, 64<<10)
			if cut {
				time.AfterFunc(time.Minute, func() { m.partition(true) })
			}
			begin := time.Now()
			err := hard.Shutdown(noRequests)
			took := time.Since(begin)
			if took < 2*shutdownLimit || cut != (err != nil) || cut && took > 2*time.Minute {
				m.t.Fatalf("cut %v: Shutdown took %v: %v", cut, took, err)
			}
			m.net.Heal()
			if !cut {
				m.published("f", "old"+text)
			}
		})
	}
}

// TestShutdownWithHungDisks: the answers of shards and repeated attempts don't count as the progress of an upload.
func TestShutdownWithHungDisks(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.testCluster.options.Timeout = client.NoTimeout
		hard := m.mount(m.t, m.config)
		hard.appendLine("f", "old")
		hard.append(hard.open("f", unix.O_WRONLY|unix.O_APPEND), strings.Repeat("eggs", 1<<16))
		for _, d := range m.world.Disks() {
			d.Stall(true)
			defer d.Stall(false)
		}
		defer time.AfterFunc(10*time.Minute, hard.Close).Stop()
		begin := time.Now()
		if err := hard.Shutdown(noRequests); err == nil || time.Since(begin) > time.Minute {
			m.t.Errorf("Shutdown took %v: %v", time.Since(begin), err)
		}
	})
}
