package vfs

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// retainedBytes returns those of the whole tree, once all are reported.
func (m *testFS) retainedBytes() int {
	m.t.Helper()
	for u, left := usage.NewReporter(usage.Config{Client: m.other}), 1; left > 0; {
		var err error
		left, err = u.Round(m.ctx)
		m.ok(err)
	}
	a, err := m.other.Stat(m.ctx, eggs.Root)
	m.ok(err)
	return int(a.Retained)
}

func (m *testFS) overwriteIn(dir eggs.InodeID, size int) error {
	const flags, chunk = unix.O_WRONLY | unix.O_TRUNC, 1 << 20
	var h *Handle
	e, err := m.Lookup(m.ctx, Caller{}, dir, "f")
	if err == nil {
		h, err = m.openFound(dentry{dir, "f"}, e, flags)
	} else {
		_, h, err = m.Create(m.ctx, Caller{}, dir, "f", flags, 0o644)
	}
	if err != nil {
		return err
	}
	defer h.Release()
	for off := int64(0); off < int64(size) && err == nil; off += chunk {
		err = h.Write(Caller{}, numbered(off, off+chunk, 1), off, unix.O_WRONLY, false)
	}
	return cmp.Or(err, h.Flush(Caller{}, 0))
}

// A user within her quota filled the disks for everybody by replacing a checkpoint. Here no report reaches her home
// while she writes.
func TestStoredLimitsReplacements(t *testing.T) {
	needs.Time(t)
	const size, quota, stored = 8 << 20, 10 << 20, 30 << 20
	for _, changeable := range []bool{false, true} {
		runWaiting(t, changeable, func(m *testFS) {
			limited := func(parent eggs.InodeID, name string, times uint64) eggs.InodeID {
				dir := memcluster.Mkdir(m.t, m.other, parent, name)
				m.ok(m.other.SetPolicy(m.ctx, dir, &wire.Policies{
					Quota: &wire.QuotaPolicy{MaxBytes: times * quota}, Stored: &wire.StoredPolicy{MaxBytes: times * stored},
				}, 0))
				return dir
			}
			homes := limited(eggs.Root, "home", 100)
			job, bob := m.mkdir(limited(homes, "ann", 1), "job"), limited(homes, "bob", 1)
			for i := range 100 {
				err := m.overwriteIn(job, size)
				if i < stored/size {
					m.ok(err)
				} else if eggs.KindOf(err) != eggs.Quota || !strings.Contains(err.Error(), "its limit stored of 30 MiB") {
					m.t.Fatalf("changeable %t, checkpoint %d: %v", changeable, i, err)
				}
			}
			atMost(m, "retained bytes", m.retainedBytes(), stored)
			err := m.second().overwriteIn(job, size)
			m.fails("on another mount", err, eggs.Quota)
			if !strings.Contains(err.Error(), "MiB are deleted, replaced and unfinished files") {
				m.t.Errorf("the refusal does not explain itself: %v", err)
			}
			m.ok(m.overwriteIn(bob, size))

			m.world.Advance(25 * time.Hour)
			m.collect()
			atMost(m, "retained bytes after their retention", m.retainedBytes(), 0)
			time.Sleep(time.Minute)
			m.ok(m.overwriteIn(job, size))
		})
	}
}

// The versions of a log or a database count with what has changed, also in another shard and after thinning.
func TestVersionsCountWithoutSharedSpans(t *testing.T) {
	needs.Time(t)
	const size = 33 << 20 // a mount copies a smaller file into the shard of its directory
	const span, versions = 64 << 10, 20
	for _, moved := range []bool{false, true} {
		for _, appends := range []bool{false, true} {
			t.Run(fmt.Sprint("moved=", moved, ",appends=", appends), func(t *testing.T) {
				runWaiting(t, true, func(m *testFS) {
					dir := eggs.Root
					for i := 0; moved && dir.Shard() == eggs.Root.Shard(); i++ {
						dir = m.mkdir(eggs.Root, fmt.Sprint(i))
					}
					memcluster.Put(m.t, m.other, dir, "new", size)
					m.ok(m.other.Rename(m.ctx, dir, "new", eggs.Root, "f", false))
					h, least := m.open("f", unix.O_RDWR), 0
					for i := range versions {
						if appends {
							m.writeAt(h, size+i*4, "line")
						} else {
							m.writeAt(h, i*2*span, "page")
							least += span
						}
						m.ok(h.Fsync())
					}
					m.closeFile(h)
					counts := func(when string, least, most int) {
						if n := m.retainedBytes(); n < least || n > most {
							m.t.Errorf("%s: %d bytes are retained, want %d to %d", when, n, least, most)
						}
					}
					counts("at first", least, versions*span)
					m.world.Advance(time.Hour)
					m.collect()
					atMost(m, "versions after thinning", len(m.versions("f")), 3)
					counts("after thinning", least, versions*span)
					m.ok(m.other.Unlink(m.ctx, eggs.Root, "f", 0))
					counts("after the removal", size+least, size+versions*span)
					memcluster.Check(m.t, m.other)
				})
			})
		}
	}
}

// TestHolesCostNothing: a preallocated file is filled piece by piece. Its holes count as no old version, and its data is
// not sent again because of them.
func TestHolesCostNothing(t *testing.T) {
	const piece, pieces, size = 1 << 20, 6, 64 << 20
	runTwo(t, true, func(m, _ *testFS) {
		for i := range pieces {
			h := m.open("f", unix.O_WRONLY)
			m.ok(h.Allocate(Caller{}, 0, 0, size))
			m.writeAt(h, i*piece, string(numbered(0, piece, 1)))
			m.closeFile(h)
		}
		if n := m.retainedBytes(); n != 0 {
			t.Errorf("the old versions count %d bytes, although the current one has all their data", n)
		}
		m.ok(m.Unlink(Caller{}, eggs.Root, "f"))
		if n := m.retainedBytes(); n != pieces*piece {
			t.Errorf("the removed file counts %d bytes, want %d", n, pieces*piece)
		}
	})
}

// TestOldVersionsAtProtocol32: nodes of 0.10 apply the same entries, so holes and the versions of one open count as
// they do there.
func TestOldVersionsAtProtocol32(t *testing.T) {
	const size = 64 << 20
	p := memcluster.Policy(0, 2)
	runOnNodes(t, memcluster.Config{Protocol: 32}, client.Options{}, p, func(m *testFS) {
		h := m.open("sparse", unix.O_WRONLY)
		m.truncateTo(h, size)
		m.closeFile(h)
		m.ok(m.Unlink(Caller{}, eggs.Root, "sparse"))
		if n := m.retainedBytes(); n != size {
			t.Errorf("the removed file counts %d bytes, want %d", n, size)
		}
		m.putElsewhere("f", "old")
		m.closeFile(m.syncTwice("f"))
		versions, err := m.other.Versions(m.ctx, eggs.Root, "f")
		m.ok(err)
		if versions[0].Last || !versions[1].Last {
			t.Errorf("the first fsync(2) does not count as a version: %+v", versions)
		}
	})
}
