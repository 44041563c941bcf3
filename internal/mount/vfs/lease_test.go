package vfs

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/model/writelease"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/pagecache"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

const toCopy = unix.O_WRONLY | unix.O_TRUNC

// runBothPolicies runs a test with two mounts in a write-once directory and in a changeable one.
func runBothPolicies(t *testing.T, test func(a, b *testFS)) {
	for _, changeable := range []bool{false, true} {
		t.Run(fmt.Sprint("changeable=", changeable), func(t *testing.T) { runTwo(t, changeable, test) })
	}
}

func runTwo(t *testing.T, changeable bool, test func(a, b *testFS)) {
	p := &wire.Policies{Files: &wire.FilesPolicy{Changeable: changeable}}
	runOnNodes(t, memcluster.Config{Nodes: 1, Disks: 6}, client.Options{}, p, func(m *testFS) { test(m, m.second()) })
}

// startCopy opens a name as cp(1) does, and writes to it.
func (m *testFS) startCopy(name, content string) *Handle {
	m.t.Helper()
	time.Sleep(nodes.ConcurrentTime)
	if e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, name); err == nil {
		if h, err := m.Open(m.ctx, Caller{}, e.ID, toCopy); err == nil {
			m.writeAt(h, 0, content)
			return h
		}
	}
	h := m.open(name, toCopy)
	m.writeAt(h, 0, content)
	return h
}

func (m *testFS) countVersions(name string) int {
	m.t.Helper()
	all, err := m.other.Versions(m.ctx, eggs.Root, name)
	m.ok(err)
	return len(all)
}

func (m *testFS) evictMount() {
	m.t.Helper()
	_, err := peers.Evict(m.ctx, m.other, m.backend.ID(), eggs.Root)
	m.ok(err)
}

// TestWritesTakeEffectInOrder: a rank overwrites the fill values of another, which closes later. These covered its data.
func TestWritesTakeEffectInOrder(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.put("f", 0, 0, "old content")
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		a.truncateTo(x, 0)
		a.writeAt(x, 0, "....")
		b.writeAt(y, 2, "BB")
		a.writeAt(x, 0, "AA")
		b.closeFile(y)
		a.closeFile(x)
		a.has("f", "AABB")
	})
}

// TestNeighborsPublishOnce: a recall publishes nothing unless unpublished bytes overlap, or the lease is full.
func TestNeighborsPublishOnce(t *testing.T) {
	needs.Time(t)
	runTwo(t, true, func(a, b *testFS) {
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		const pairs = writelease.MaxRanges + 10
		for i := range pairs {
			a.writeAt(x, 2*i, "a")
			b.writeAt(y, 2*i+1, "b")
			if i == writelease.MaxRanges/2 && a.countVersions("f") != 1 {
				t.Fatalf("%d versions before any close", a.countVersions("f"))
			}
		}
		a.closeFile(x)
		b.closeFile(y)
		a.has("f", strings.Repeat("ab", pairs))
		if n := a.countVersions("f"); n != 5 {
			t.Errorf("%d versions; want the empty one, and two of each mount", n)
		}
	})
}

// TestNameExistsAtOpen: MPI ranks open a file that rank 0 has just created, and got ENOENT. A copy stays invisible.
func TestNameExistsAtOpen(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		for i := range 3 { // the first under the delegation
			shared, copied := fmt.Sprint("shared", i), fmt.Sprint("copy", i)
			x, y := a.open(shared, unix.O_RDWR), a.open(copied, toCopy)
			a.writeAt(x, 0, "head")
			a.writeAt(y, 0, "half")
			if e, err := b.Lookup(b.ctx, Caller{}, eggs.Root, shared); err != nil || e.Size != 0 || e.ID != x.node {
				t.Fatalf("the other mount finds %v of %d bytes, %v; want %v, empty", e.ID, e.Size, err, x.node)
			}
			_, err := b.Lookup(b.ctx, Caller{}, eggs.Root, copied)
			b.fails("lookup", err, eggs.NotExist)
			a.closeFile(x)
			a.has(shared, "head")
		}
	})
}

// TestRenameOfAnnouncedFile: a temporary file that is renamed before its close must not replace a file by an empty one.
func TestRenameOfAnnouncedFile(t *testing.T) {
	runTwo(t, true, func(a, _ *testFS) {
		for _, pause := range []time.Duration{0, 3 * time.Second} {
			h := a.open("tmp", unix.O_RDWR|unix.O_EXCL)
			a.writeAt(h, 0, pause.String())
			time.Sleep(pause)
			a.ok(a.Rename(a.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0))
			a.has("f", pause.String())
			a.closeFile(h)
		}
	})
}

// TestRenameAfterEmptySync: a temporary file was synced before its first write, and renamed before its close. It
// replaced a complete file by an empty one.
func TestRenameAfterEmptySync(t *testing.T) {
	runTwo(t, true, func(a, _ *testFS) {
		h := a.open("tmp", unix.O_RDWR|unix.O_EXCL)
		a.ok(h.Fsync())
		a.writeAt(h, 0, "content")
		a.ok(a.Rename(a.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0))
		a.has("f", "content")
		a.closeFile(h)
	})
}

// TestRenameOfAnnouncedLink: an announced file with a hard link replaced a complete file by an empty one.
func TestRenameOfAnnouncedLink(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		h := a.open("tmp", unix.O_RDWR|unix.O_EXCL)
		e, err := b.Lookup(b.ctx, Caller{}, eggs.Root, "tmp")
		b.ok(err)
		_, err = a.Link(Caller{}, e.ID, eggs.Root, "link")
		a.ok(err)
		a.writeAt(h, 0, "content")
		a.ok(a.Rename(a.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0))
		a.has("f", "content")
		a.closeFile(h)
	})
}

// TestLateReleaseOfYieldedTruncation: the RELEASE of a descriptor whose truncation had yielded to another mount's copy
// published the beginning of the next copy.
func TestLateReleaseOfYieldedTruncation(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.put("f", 0, 0, "old")
		rival := b.startCopy("f", "complete")
		unwritten := a.open("f", toCopy)
		b.closeFile(rival)
		a.ok(unwritten.Flush(Caller{}, 0))
		next := a.startCopy("f", "half")
		unwritten.Release()
		a.has("f", "complete")
		a.closeFile(next)
		a.has("f", "half")
	})
}

// TestSecondWriterIsRefused: two ranks in a write-once directory each lost the other's half without an error.
func TestSecondWriterIsRefused(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.putElsewhere("f", "")
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		a.writeAt(x, 0, "AA")
		b.fails("write", tryWrite(y, 2, 2), eggs.ReadOnly)
		a.closeFile(x)
		b.fails("write after the close", tryWrite(y, 2, 2), eggs.ReadOnly)
		b.closeFile(y)
		a.has("f", "AA")
	})
}

// TestLaterReplacementWins: a canceled job's late close replaced the result of the next run.
func TestLaterReplacementWins(t *testing.T) {
	runBothPolicies(t, func(a, b *testFS) {
		a.putElsewhere("old", "content")
		for _, name := range []string{"new", "old"} {
			canceled := a.startCopy(name, "the canceled job")
			b.closeFile(b.startCopy(name, "rerun"))
			a.closeFile(canceled)
			a.has(name, "rerun", "the canceled job")
		}
		first, second := a.startCopy("f", "the first"), b.startCopy("f", "second")
		a.closeFile(first)
		a.has("f", "the first")
		b.closeFile(second)
		a.has("f", "second")
	})
}

// TestPutDisplacesOpenFile: a put acts like a rename over the file. The next program on the writer's mount must not join
// the displaced file, which is never published.
func TestPutDisplacesOpenFile(t *testing.T) {
	runBothPolicies(t, func(a, _ *testFS) {
		job := a.startCopy("f", "partial")
		a.putElsewhere("f", "finished")
		a.closeFile(a.startCopy("f", "next"))
		a.closeFile(job)
		a.has("f", "next", "partial")
	})
}

// TestNameThatIsBeingWritten: no exclusive operation takes it, and no other user writes a private one.
func TestNameThatIsBeingWritten(t *testing.T) {
	runBothPolicies(t, func(a, b *testFS) {
		h := a.startCopy("f", "mine")
		_, err := a.other.Mkdir(a.ctx, eggs.Root, "f", client.CreateOptions{})
		a.fails("mkdir", err, eggs.Exist)
		_, _, err = b.Create(b.ctx, Caller{}, eggs.Root, "f", unix.O_WRONLY|unix.O_EXCL, 0o600)
		b.fails("O_EXCL", err, eggs.Exist)
		user := Caller{UID: 7, GID: 7}
		_, theirs, err := b.Create(b.ctx, user, eggs.Root, "f", toCopy, 0o600)
		if err == nil {
			err = theirs.Write(user, []byte("theirs"), 0, toCopy, false)
			theirs.Release()
		}
		b.fails("another user's open or write", err, eggs.Permission)
		a.closeFile(h)
		a.has("f", "mine")
	})
}

// TestEvictedWriter: it publishes if nobody has written the file meanwhile, and otherwise fails and keeps its bytes.
func TestEvictedWriter(t *testing.T) {
	runBothPolicies(t, func(a, b *testFS) {
		h := a.startCopy("f", "alone")
		a.evictMount()
		a.closeFile(h)
		a.has("f", "alone")

		h = a.startCopy("f", "late")
		a.evictMount()
		b.closeFile(b.startCopy("f", "newer"))
		a.fails("close", h.Flush(Caller{}, 0), eggs.Evicted)
		h.Release()
		a.has("f", "newer", "late")
	})
}

// TestRefusedPublishFailsRequester: a holder that cannot publish keeps its bytes, and the other mount's write fails.
func TestRefusedPublishFailsRequester(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		a.writeAt(x, 0, "AA")
		a.hook.Set(func(c memcluster.Call) error {
			if c.Op == "Close" {
				return eggs.NoSpace
			}
			return nil
		})
		b.fails("write", tryWrite(y, 1, 1), eggs.IO)
		a.hook.Set(nil)
		b.writeAt(y, 1, "B")
		b.closeFile(y)
		a.closeFile(x)
		a.has("f", "AB")
	})
}

// TestManyLeases: a mount has more files open for writing than one request or a delegation can have.
func TestManyLeases(t *testing.T) {
	needs.Time(t)
	runTwo(t, false, func(a, _ *testFS) {
		var all []*Handle
		for i := range wire.MaxRegisteredNames + 100 {
			a.putElsewhere(fmt.Sprint(i), "")
			all = append(all, a.open(fmt.Sprint(i), toCopy))
		}
		for _, h := range all {
			a.closeFile(h)
		}
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if left, err := a.other.Registrations(a.ctx, eggs.Root, 0); len(left) > 0 || err != nil {
			t.Errorf("%d registrations are left, %v", len(left), err)
		}
	})
}

// TestOpenAwaitsCreator: ranks open a file before its creator's close has returned. Under either policy they find it,
// but never a copy that has begun.
func TestOpenAwaitsCreator(t *testing.T) {
	runBothPolicies(t, func(a, b *testFS) {
		finds := func(name string) bool {
			if _, err := b.Lookup(b.ctx, Caller{}, eggs.Root, name); err != nil && b.OthersMayCreate(eggs.Root) {
				b.AwaitCreator(b.ctx, Caller{}, eggs.Root, name)
			}
			_, err := b.Lookup(b.ctx, Caller{}, eggs.Root, name)
			return err == nil
		}
		finds("kept open") // it caches the directory
		a.open("kept open", unix.O_RDWR)
		a.open("checkpoint", unix.O_RDWR|unix.O_TRUNC)
		closed, copied := a.open("closed", unix.O_WRONLY), a.open("copy", unix.O_WRONLY|unix.O_EXCL)
		time.AfterFunc(maxCreatorWait/4, func() { a.closeFile(closed) })
		time.AfterFunc(maxCreatorWait/2, func() { a.writeAt(copied, 0, "half") })
		for i, name := range []string{"kept open", "closed", "copy", "checkpoint", "absent"} {
			if want := i < 2; finds(name) != want {
				t.Errorf("%s is found: want %v", name, want)
			}
		}
	})
}

// TestReaderDoesNotRevealCopy: a program that only reads sees no part of a copy, even if another program of its mount
// has the file open for writing.
func TestReaderDoesNotRevealCopy(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.putElsewhere("f", "old")
		b.open("f", unix.O_RDWR)
		a.startCopy("f", "half")
		b.reads(b.open("f", unix.O_RDONLY), "old")
		a.has("f", "old")
	})
}

// TestEvictedWriterOfMovedFile: no fence refuses a link outside the lease's directory. The evicted mount's old bytes
// covered synced ones there.
func TestEvictedWriterOfMovedFile(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.put("f", 0, 0, "....")
		h := a.open("f", unix.O_RDWR)
		a.writeAt(h, 0, "late")
		a.evictMount()
		theirs := b.open("f", unix.O_RDWR)
		_, err := b.Link(Caller{}, theirs.node, eggs.Root, "g")
		b.ok(err)
		b.writeAt(theirs, 0, "BBBB")
		b.ok(theirs.Fsync())
		a.fails("close", h.Flush(Caller{}, 0), eggs.Evicted)
		b.reads(theirs, "BBBB")
	})
}

// TestLeaseFollowsDeferredRename: a lease by name overtook the rename that write-behind had acknowledged. The new file
// then overwrote the renamed one.
func TestLeaseFollowsDeferredRename(t *testing.T) {
	runInCluster(t, client.Options{WriteBehind: true}, &wire.Policies{}, func(m *testFS) {
		m.second().open("other", toCopy) // so that this mount gets no delegation
		for i := range 5 {
			h := m.open("f", toCopy)
			m.writeAt(h, 0, fmt.Sprint(i))
			m.closeFile(h)
			m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "f", eggs.Root, fmt.Sprint(i), 0))
		}
		for i := range 5 {
			m.has(fmt.Sprint(i), fmt.Sprint(i))
		}
	})
}

// TestSplitWriteStaysWhole: the kernel ends a request at the end of an uncached page. Another mount's write came between
// the two requests, and each won a part.
func TestSplitWriteStaysWhole(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		x, y, page := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR), os.Getpagesize()
		b.writeAt(y, page, "-") // so that the second request needs a lease, and meets the other write in the queue
		a.writeAt(x, page-1, "A")
		time.AfterFunc(splitRecallTime/2, func() { a.writeAt(x, page, "A") })
		b.writeAt(y, page-1, "BB")
		time.Sleep(splitRecallTime)
		a.closeFile(x)
		b.closeFile(y)
		a.has("f", strings.Repeat("\x00", page-1)+"BB")
	})
}

// TestCanceledLeaseWait: a killed program waited for the eviction of a paused holder, and its write then took effect.
func TestCanceledLeaseWait(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		a.writeAt(x, 0, "A")
		x.file.io.Lock()
		time.AfterFunc(2*pagecache.MinCancelAge, func() { b.Pages().Waits.Cancel(func(uint32) bool { return true }) })
		b.fails("write", tryWrite(y, 0, 1), eggs.Canceled)
		x.file.io.Unlock()
		a.closeFile(x)
		a.has("f", "A")
	})
}

// TestEvictedRankEndsTurn: it recalled another rank while it had the turn that the other's publish waited for.
func TestEvictedRankEndsTurn(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		x, y := a.open("f", unix.O_RDWR), b.open("f", unix.O_RDWR)
		a.ok(tryWrite(x, 0, minTurnBytes+1))
		b.ok(tryWrite(y, minTurnBytes+1, minTurnBytes+1))
		a.evictMount()
		start := time.Now()
		a.fails("close", x.Flush(Caller{}, 0), eggs.Evicted)
		b.closeFile(y)
		if took := time.Since(start); took >= a.options.Timeout {
			t.Errorf("only a timeout has ended the wait, after %v of fake time", took)
		}
	})
}

// TestEvictedTruncation: an evicted mount took the newer file for that of a mount without leases, and emptied it.
func TestEvictedTruncation(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.put("f", 0, 0, "old")
		h := a.open("f", toCopy)
		a.evictMount()
		b.put("f", 0, 0, "newer")
		a.fails("close", h.Flush(Caller{}, 0), eggs.Evicted)
		a.has("f", "newer")
	})
}

// TestMoveBesideEvictedWriter: the writer waited for the mover's lease with io held, and the mover for its answer.
func TestMoveBesideEvictedWriter(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		a.put("f", 0, 0, "old")
		h := a.open("f", unix.O_RDWR)
		a.writeAt(h, 0, "new")
		a.second().open("f", unix.O_RDWR)
		a.evictMount()
		e, err := a.other.Lookup(a.ctx, eggs.Root, "f")
		a.ok(err)
		to := dentry{memcluster.Mkdir(t, a.other, eggs.Root, "d"), "f"}
		move, synced := b.beginMove(dentry{eggs.Root, "f"}, e.Attr), make(chan error)
		go func() { synced <- h.Fsync() }()
		time.Sleep(time.Second)
		a.ok(a.other.Rename(a.ctx, eggs.Root, "f", to.dir, to.name, false))
		move.follow(to)
		move.end()
		a.ok(errors.Join(move.err, <-synced))
	})
}

// TestUndeleteSkipsEmptyFirstVersion: the last deleted version of a name is not the announcement of its next file.
func TestUndeleteSkipsEmptyFirstVersion(t *testing.T) {
	runTwo(t, true, func(a, _ *testFS) {
		a.putElsewhere("f", "deleted")
		a.ok(a.Unlink(Caller{}, eggs.Root, "f"))
		h := a.open("f", unix.O_RDWR)
		a.published("f", "")
		a.writeAt(h, 0, "next")
		a.closeFile(h)
		a.ok(a.other.Restore(a.ctx, "/f", client.Restore{As: "g"}))
		a.has("g", "deleted")
	})
}

// TestReplacementAfterOneThatLost: a copy that began before the RELEASE of an earlier one had that one's lease, and lost
// to a rival that had begun between the two.
func TestReplacementAfterOneThatLost(t *testing.T) {
	runTwo(t, true, func(a, b *testFS) {
		first, second := a.startCopy("f", "first"), b.startCopy("f", "second")
		a.ok(first.Flush(Caller{}, 0))
		third := a.open("f", toCopy)
		first.Release()
		b.closeFile(second)
		a.writeAt(third, 0, "third")
		a.closeFile(third)
		a.has("f", "third")
	})
}

// TestJoinOfPublishedFile: a file was published, and replaced by another mount, while an open with O_TRUNC was joining
// it. That open failed with EROFS.
func TestJoinOfPublishedFile(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		first := a.startCopy("f", "first")
		f, h := a.inodes.retain(first.node), &Handle{fs: a.FS, flags: toCopy, publishes: true}
		a.closeFile(first)
		b.closeFile(b.startCopy("f", "second"))
		a.ok(f.truncateAndAttach(requester{h: h}, true))
		a.writeAt(h, 0, "third")
		a.closeFile(h)
		a.has("f", "third")
	})
}
