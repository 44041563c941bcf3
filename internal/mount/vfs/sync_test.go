package vfs

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// loseFile has a acknowledge a file while it is partitioned, and b take its name. The partition continues.
func loseFile(a, b *lockMount) {
	a.put("first", "x")
	a.ok(a.Sync())
	h := a.open("f", unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC)
	a.write(h, "lost")
	a.cut(true)
	a.close(h)
	_, err := b.api.Mkdir(b.ctx, eggs.Root, "f", client.CreateOptions{})
	b.ok(err)
}

// TestConcurrentSyncsReportLoss: only the first of several programs that waited in fsync(2) got the error.
func TestConcurrentSyncsReportLoss(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		loseFile(a, b)
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if err := a.Sync(); eggs.KindOf(err) != eggs.IO {
					t.Errorf("fsync: %v, want EIO", err)
				}
			})
		}
		synctest.Wait()
		a.cut(false)
		all.Wait()
		a.ok(a.Sync())
	})
}

// overtakenSync has another program's Sync precede each one.
type overtakenSync struct {
	Backend
	before func()
}

func (o overtakenSync) Sync(ctx context.Context) error {
	o.before()
	_ = o.Backend.Sync(ctx)
	return o.Backend.Sync(ctx)
}

// TestDurableCloseReportsOwnLoss: close(2) after fsync(2) fails if its file is lost, whoever else has seen the error.
func TestDurableCloseReportsOwnLoss(t *testing.T) {
	runMounts(t, false, func(a, b *lockMount) {
		a.put("first", "x")
		h := a.open("f", unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC)
		a.write(h, "lost")
		a.saveAsReader(h)
		a.put("second", "x") // renews the lease
		a.cut(true)
		a.setBackend(overtakenSync{a.client, func() {
			_, err := b.api.Mkdir(b.ctx, eggs.Root, "f", client.CreateOptions{})
			b.ok(err)
			a.cut(false)
		}})
		defer h.Release()
		if err := h.Flush(Caller{}, 1); eggs.KindOf(err) != eggs.IO {
			t.Errorf("close: %v, want EIO", err)
		}
	})
}
