package vfs

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/wire"
)

// TestDirectoryTakesNameOfNewFile: the shard refuses the link with IsDir, and not with Conflict.
func TestDirectoryTakesNameOfNewFile(t *testing.T) {
	runShared(t, func(a, b *testFS) {
		h := a.open("f", unix.O_RDWR)
		a.writeAt(h, 0, "data")
		b.ok(b.Rename(b.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0))
		_, err := a.other.Mkdir(a.ctx, eggs.Root, "f", client.CreateOptions{Mode: 0o755})
		a.ok(err)
		if err := h.Flush(Caller{}, 0); err != nil {
			t.Errorf("close: %v", err)
		}
		h.Release()
		a.has("g", "data")
	})
}

// TestFirstWriteFollowsOtherMount: a write keeps the other bytes of a version that was closed before it.
func TestFirstWriteFollowsOtherMount(t *testing.T) {
	runShared(t, func(a, b *testFS) {
		h := a.open("f", unix.O_RDWR)
		b.put("f", 0, 0, "BBBBBBBB")
		a.writeAt(h, 0, "AA")
		a.closeFile(h)
		a.has("f", "AABBBBBB")
	})
}

// TestNewFileLeavesRemovedDirectory: the mount has not learned of its eviction, and the link fails with NotExist.
func TestNewFileLeavesRemovedDirectory(t *testing.T) {
	runShared(t, func(a, b *testFS) {
		dir, err := a.other.Mkdir(a.ctx, eggs.Root, "d", client.CreateOptions{Mode: 0o755})
		a.ok(err)
		create := func(m *testFS, name string) *Handle {
			_, h, err := m.Create(m.ctx, Caller{}, dir.ID, name, unix.O_RDWR|unix.O_CREAT, 0o644)
			m.ok(err)
			return h
		}
		h := create(a, "f")
		b.closeFile(create(b, "other")) // so a is no delegate
		a.ok(b.Unlink(Caller{}, dir.ID, "other"))
		a.writeAt(h, 0, "data")
		a.ok(a.other.Rename(a.ctx, dir.ID, "f", eggs.Root, "g", false))
		_, err = peers.Evict(a.ctx, a.other, a.backend.ID(), dir.ID)
		a.ok(err)
		a.ok(a.other.Rmdir(a.ctx, eggs.Root, "d"))
		if err := h.Flush(Caller{}, 0); err != nil {
			t.Errorf("close: %v", err)
		}
		h.Release()
		a.has("g", "data")
	})
}

// TestMovedNewFileLeavesQuota: a file that was moved before its first write counts in its new directory.
func TestMovedNewFileLeavesQuota(t *testing.T) {
	runShared(t, func(a, b *testFS) {
		dir := a.mkdir(eggs.Root, "d")
		a.ok(a.other.SetPolicy(a.ctx, dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: 1 << 20}}, 0))
		time.Sleep(time.Minute)
		create := func(m *testFS, name string) *Handle {
			_, h, err := m.Create(m.ctx, Caller{}, dir, name, unix.O_RDWR|unix.O_CREAT, 0o644)
			m.ok(err)
			return h
		}
		for i, name := range []string{"w", "x", "y", "z"} { // so neither is the delegate
			create([]*testFS{a, b}[i%2], name)
		}
		h := create(a, "f")
		a.ok(a.other.Rename(a.ctx, dir, "f", eggs.Root, "g", false))
		time.Sleep(time.Second)
		for i := range 8 {
			a.writeAt(h, i<<20, string(make([]byte, 1<<20-1))+"x")
		}
		a.closeFile(h)
		if got := a.storedAttr("g").Size; got != 8<<20 {
			t.Errorf("g has %d bytes, want %d", got, 8<<20)
		}
	})
}

// TestFirstWriteClearsSetID: the first write takes the attributes from its lookup, and so sees another client's chmod.
func TestFirstWriteClearsSetID(t *testing.T) {
	runShared(t, func(a, _ *testFS) {
		h := a.open("f", unix.O_RDWR)
		_, err := a.other.SetAttr(a.ctx, a.storedAttr("f").ID, client.SetAttr{Mode: new(uint32(0o4750))})
		a.ok(err)
		a.ok(h.file.write(requester{Caller{ClearSetID: true}, h}, []byte("data"), 0, false, false))
		a.closeFile(h)
		if got := a.storedAttr("f").Mode; got != 0o750 {
			t.Errorf("mode %o, want 750", got)
		}
	})
}
