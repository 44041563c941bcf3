package vfs

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestEvictedLeaseDoesNotMove: a mount learned of a first link before it learned of its eviction. It took a new lease
// at the anchor, and overwrote what another mount had synced.
func TestEvictedLeaseDoesNotMove(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.put("f", 0, 0, "....")
		h := a.open("f", unix.O_RDWR)
		a.writeAt(h, 0, "late")
		theirs := b.open("f", unix.O_RDWR)
		a.evictMount()
		_, err := b.Link(Caller{}, theirs.node, eggs.Root, "g")
		b.ok(err)
		b.writeAt(theirs, 0, "BBBB")
		b.ok(theirs.Fsync())
		a.ok(h.file.updateName())
		_ = tryWrite(h, 4, 1)
		a.fails("close", h.Flush(Caller{}, 0), eggs.Evicted)
		b.reads(theirs, "BBBB")
	})
}

// TestEvictionAfterGrant: the version that a late lookup found passed for the one that preceded the mount's changes.
func TestEvictionAfterGrant(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.put("f", 0, 0, "....")
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		a.writeAt(x, 0, "A")
		b.writeAt(y, 2, "B")
		b.ok(y.Fsync())
		a.once("Lookup", func() error {
			a.evictMount()
			b.writeAt(y, 0, "BBBB")
			b.closeFile(y)
			time.Sleep(2 * wire.HeartbeatInterval)
			return nil
		})
		_ = tryWrite(x, 3, 1)
		a.fails("close", x.Flush(Caller{}, 0), eggs.Evicted)
		b.published("f", "BBBB")
	})
}

// TestExclusiveRenameAfterEviction: the rename of a new file succeeded, although another mount had won the name while
// it waited for the release of the old one.
func TestExclusiveRenameAfterEviction(t *testing.T) {
	runTwo(t, true, func(a, _ *testFS) {
		a.putElsewhere("displaced", "old")
		h := a.startCopy("temp", "late")
		a.ok(a.Rename(a.ctx, Caller{}, eggs.Root, "temp", eggs.Root, "displaced", 0))
		a.once("Unlink", func() error {
			a.evictMount()
			a.putElsewhere("lock", "winner")
			time.Sleep(2 * wire.HeartbeatInterval)
			return nil
		})
		err := a.Rename(a.ctx, Caller{}, eggs.Root, "displaced", eggs.Root, "lock", unix.RENAME_NOREPLACE)
		a.fails("rename", err, eggs.Exist)
		a.closeFile(h)
		a.has("lock", "winner")
		a.has("displaced", "late")
	})
}

// TestConflictAfterOutage: a chmod that had waited through an outage had no time left to follow a new version.
func TestConflictAfterOutage(t *testing.T) {
	runTwo(t, true, func(a, _ *testFS) {
		a.putElsewhere("f", "old")
		e, err := a.Lookup(a.ctx, Caller{}, eggs.Root, "f")
		a.ok(err)
		tries := 0
		a.ok(a.changePublished(e.ID, e.ID, attrChange{apply: func(eggs.InodeID, *client.IfCurrent) error {
			if tries++; tries > 1 {
				return nil
			}
			time.Sleep(2 * maxLinkWait)
			return eggs.Conflict
		}}))
	})
}

// TestDeferredFileLosesItsName: write-behind kept a file that the shard had refused, but not one that the client's own
// fence had.
func TestDeferredFileLosesItsName(t *testing.T) {
	runInCluster(t, client.Options{WriteBehind: true}, &wire.Policies{}, func(m *testFS) {
		h := m.open("f", unix.O_WRONLY|unix.O_EXCL)
		late := strings.Repeat("late", 10_000) // its link waits for the upload, during which the mount learns of the loss
		m.writeAt(h, 0, late)
		m.closeFile(h)
		m.partition(true)
		m.evictMount()
		m.putElsewhere("f", "winner")
		time.Sleep(wire.HeartbeatInterval)
		m.world.SlowCommits(500 * time.Millisecond)
		m.partition(false)
		time.Sleep(time.Minute)
		m.fails("sync", m.Sync(), eggs.IO)
		m.has("f", "winner", late)
	})
}

// TestUnleasedOverwriteOfDeletedLinks: an overwrite gets no lease if its file is linked between the two OPENs. Its
// mount, which had missed that link, replaced an unrelated file.
func TestUnleasedOverwriteOfDeletedLinks(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.putElsewhere("f", "old")
		h := a.overwriteAround("f", func() {
			_, err := b.Link(Caller{}, b.open("f", unix.O_RDONLY).node, eggs.Root, "g")
			b.ok(err)
		})
		a.writeAt(h, 0, "late")
		a.putElsewhere("f", "unrelated")
		b.ok(b.Unlink(Caller{}, eggs.Root, "g"))
		a.closeFile(h)
		a.has("f", "unrelated", "late")
	})
}
