package vfs

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/wire"
)

func quotaOf(bytes uint64, changeable bool) *wire.Policies {
	return &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: bytes}, Files: &wire.FilesPolicy{Changeable: changeable}}
}

func tryWrite(h *Handle, off, n int) error {
	return h.Write(Caller{}, []byte(strings.Repeat("x", n)), int64(off), h.flags, false)
}

// TestQuotaFailsWrite: a log gets every line that write(2) has accepted, up to the last byte of the quota. Only
// close(2) failed, which shells ignore.
func TestQuotaFailsWrite(t *testing.T) {
	runInCluster(t, client.Options{}, quotaOf(100, true), func(m *testFS) {
		for range 10 {
			m.appendLine("log", "0123456789")
		}
		h := m.open("log", unix.O_RDWR)
		defer h.Release()
		published, size := h.Published(), uint64(101)
		m.fails("write", tryWrite(h, 100, 1), eggs.Quota)
		m.fails("append", h.Write(Caller{}, []byte("x"), 0, toAppend, false), eggs.Quota)
		m.fails("fallocate", h.Allocate(Caller{}, unix.FALLOC_FL_ZERO_RANGE, 0, 101), eggs.Quota)
		m.fails("fallocate, keep size", h.Allocate(Caller{}, unix.FALLOC_FL_KEEP_SIZE, 0, 101), eggs.Quota)
		_, err := m.SetAttr(Caller{}, h.node, h, &size, client.SetAttr{})
		m.fails("truncate", err, eggs.Quota)
		if h.Published() != published {
			m.t.Error("a refused change has started a version")
		}
		m.ok(tryWrite(h, 0, 10))
		m.ok(h.Allocate(Caller{}, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 99, 1000))
		m.ok(h.Flush(Caller{}, 0))
		m.has("log", "xxxxxxxxxx"+strings.Repeat("0123456789", 9)[:89]+"\x00")
	})
}

// TestOpenFilesShareQuota: open files count with their growth, until they shrink or end.
func TestOpenFilesShareQuota(t *testing.T) {
	runInCluster(t, client.Options{}, quotaOf(100, true), func(m *testFS) {
		m.putElsewhere("old", strings.Repeat("x", 60))
		old, a, b := m.open("old", unix.O_RDWR), m.open("a", unix.O_WRONLY), m.open("b", unix.O_WRONLY)
		defer old.Release()
		defer b.Release()
		m.ok(tryWrite(old, 60, 10))
		m.ok(tryWrite(a, 0, 30))
		m.fails("write", tryWrite(b, 0, 1), eggs.Quota)
		m.ok(a.file.truncate(requester{h: a}, 20))
		m.ok(tryWrite(b, 0, 10))
		m.ok(m.Unlink(Caller{}, eggs.Root, "a"))
		m.fails("write beside a removed file", tryWrite(b, 10, 1), eggs.Quota)
		a.Release()
		m.ok(tryWrite(b, 10, 20))
	})
}

// TestRefusedWriteLeavesUnfinishedFile: a write-once file that lacks bytes does not replace its predecessor, whose size
// it may use. A refused fallocate(2) costs nothing.
func TestRefusedWriteLeavesUnfinishedFile(t *testing.T) {
	runInCluster(t, client.Options{}, quotaOf(100, false), func(m *testFS) {
		h, old := m.open("f", unix.O_WRONLY), strings.Repeat("o", 90)
		m.putElsewhere("f", old)
		m.fails("fallocate", h.Allocate(Caller{}, 0, 0, 101), eggs.Quota)
		m.ok(tryWrite(h, 0, 100))
		m.fails("write", tryWrite(h, 100, 1), eggs.Quota)
		m.fails("close", h.Flush(Caller{}, 0), eggs.Quota)
		h.Release()
		m.has("f", old, strings.Repeat("x", 100))
		m.appendLine("g", "0123456789")
	})
}

// TestIncompleteFileIsGoneAtClose: the name of a file that lacks a write does not outlast close(2) until RELEASE.
func TestIncompleteFileIsGoneAtClose(t *testing.T) {
	runInCluster(t, client.Options{}, quotaOf(100, false), func(m *testFS) {
		h := m.open("f", unix.O_WRONLY)
		m.ok(tryWrite(h, 0, 100))
		m.fails("write", tryWrite(h, 100, 1), eggs.Quota)
		m.fails("close", h.Flush(Caller{}, 0), eggs.Quota)
		_, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "f")
		m.fails("lookup", err, eggs.NotExist)
		h.Release()
		m.has("f", "", strings.Repeat("x", 100))
	})
}

// TestWriteNeedsNoRequest: while the quota has space, a write to memory does not notice an outage.
func TestWriteNeedsNoRequest(t *testing.T) {
	runInCluster(t, client.Options{}, quotaOf(100, false), func(m *testFS) {
		h := m.open("f", unix.O_WRONLY)
		defer h.Release()
		m.partition(true)
		for off := range 2 * int(client.PolicyKeep/time.Second) {
			time.Sleep(time.Second)
			start := time.Now()
			if err := tryWrite(h, off, 1); err != nil || time.Since(start) > 0 {
				m.t.Fatalf("write after %d s: %v, after %v", off, err, time.Since(start))
			}
		}
		m.partition(false)
		m.ok(h.Flush(Caller{}, 0))
	})
}

// TestOpenFileFollowsQuota: a quota that is set while a file is open applies to it.
func TestOpenFileFollowsQuota(t *testing.T) {
	runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
		h := m.open("f", unix.O_WRONLY)
		defer h.Release()
		m.ok(m.other.SetPolicy(m.ctx, eggs.Root, quotaOf(100, false), 0))
		time.Sleep(client.PolicyKeep)
		m.ok(tryWrite(h, 0, 1))
		time.Sleep(time.Second)
		m.fails("write", tryWrite(h, 1, 100), eggs.Quota)
	})
}

// TestRefusedPublishKeepsBytes: another machine fills the quota before the close. The content becomes an unfinished
// version, wherever the mount had it, and restoring that needs space in the quota.
func TestRefusedPublishKeepsBytes(t *testing.T) {
	const quota = 3 * spool.MinMemory
	for _, changeable := range []bool{false, true} {
		runInCluster(t, client.Options{}, quotaOf(2*quota, changeable), func(m *testFS) {
			sizes, open := map[string]int{"memory": 10, "stream": quota / 2, "overlay": quota / 2}, map[string]*Handle{}
			for name, size := range sizes {
				open[name] = m.open(name, unix.O_WRONLY)
				m.ok(tryWrite(open[name], 0, size))
			}
			m.ok(tryWrite(open["overlay"], 0, 1))
			m.putElsewhere("filler", strings.Repeat("f", 2*quota))
			for name, h := range open {
				m.fails("close of "+name, h.Flush(Caller{}, 0), eggs.Quota)
				if changeable { // its RELEASE tries again
					h.Release()
				} else {
					defer h.Release()
				}
				m.has(name, "", strings.Repeat("x", sizes[name]))
			}
			m.fails("undelete", m.other.Restore(m.ctx, "/memory", client.Restore{}), eggs.Quota)
		})
	}
}

// TestFullDisksFailWrite: a write fails if the file needs blocks and no disk accepts them. Disks that are down may come
// back.
func TestFullDisksFailWrite(t *testing.T) {
	runInCluster(t, client.Options{}, quotaOf(0, true), func(m *testFS) {
		h := m.open("f", unix.O_WRONLY)
		defer h.Release()
		m.setDisks(false, true)
		m.ok(tryWrite(h, 0, 100))
		m.fails("write", tryWrite(h, 100, eggs.MaxInline), eggs.NoSpace)
		m.fails("fallocate", h.Allocate(Caller{}, 0, 0, 1<<20), eggs.NoSpace)
		m.ok(h.Fsync())
		m.has("f", strings.Repeat("x", 100))
		m.setDisks(false, false)
		m.ok(tryWrite(h, 100, eggs.MaxInline))
		m.setDisks(true, true)
		m.ok(h.Flush(Caller{}, 0))
	})
}

// TestFullDisksDiscardStream: the uploaded part of a file whose write has failed does not keep the disks full, even if
// it could be archived.
func TestFullDisksDiscardStream(t *testing.T) {
	runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
		h := m.open("f", unix.O_WRONLY)
		m.ok(tryWrite(h, 0, 2*spool.MinMemory))
		m.setDisks(false, true)
		m.fails("write", tryWrite(h, 2*spool.MinMemory, 1), eggs.NoSpace)
		m.setDisks(true, true)
		h.Release()
		m.has("f", "")
	})
}

// setDisks makes all disks writable or not, and two of the three nodes alive or not.
func (m *testFS) setDisks(writable, alive bool) {
	state := map[bool]string{false: "draining"}[writable]
	for _, n := range m.world.Nodes[1:] {
		n.Declare(true)
	}
	for _, d := range m.world.Disks() {
		m.world.SetDisk(m.ctx, m.other, d.ID, state)
	}
	for _, n := range m.world.Nodes[1:] {
		n.Declare(alive)
	}
	m.world.Publish()
	time.Sleep(time.Second)
}
