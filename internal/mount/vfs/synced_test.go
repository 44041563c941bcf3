package vfs

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/closing"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/testing/fstest"
)

// saveAsReader is the fsync(2) of a program that only reads the file. It makes a checkpoint of a write-once file.
func (m *testFS) saveAsReader(h *Handle) {
	m.t.Helper()
	m.ok(h.file.makeDurable(requester{Caller{UID: h.uid}, &Handle{flags: unix.O_RDONLY}}))
}

// syncTwice returns the handle of a write-once file that has become changeable, and has the content "one two ".
func (m *testFS) syncTwice(name string) *Handle {
	m.t.Helper()
	h := m.open(name, unix.O_WRONLY|unix.O_TRUNC)
	for i, part := range []string{"one ", "two "} {
		m.writeAt(h, 4*i, part)
		m.ok(h.Fsync())
	}
	m.published(name, "one two ")
	return h
}

// TestFsyncPublishes: what a writer's fsync(2) has acknowledged has its name after the writer is killed. In a
// write-once directory it was only a checkpoint, which expired.
func TestFsyncPublishes(t *testing.T) {
	for name, run := range map[string]func(*testing.T, func(*testFS)){
		"write-once": runWriteOnce, "changeable": runChangeable,
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(m *testFS) {
				m.putElsewhere("f", "old")
				h := m.syncTwice("f")
				h.file.io.Lock()
				h.file.on(closing.Crash)
				h.file.io.Unlock()
				h.Release()
				m.has("f", "one two ")

				m.ok(m.open("empty", unix.O_WRONLY).Fsync())
				m.published("empty", "")
			})
		})
	}
}

// TestReadersFsyncPublishesNothing: `sync f` beside a copy does not show half of it.
func TestReadersFsyncPublishesNothing(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.writeAt(m.open("f", unix.O_WRONLY), 0, "half")
		m.ok(m.open("f", unix.O_RDONLY).Fsync())
		m.isAbsent("f")
	})
}

// TestSyncedFileAdmitsWritersUntilClose: a second descriptor joins the file as it does before the fsync(2). After the
// last close the file is finished, also while a reader keeps it open. An open with O_RDWR must succeed then, or
// Python's zipfile would replace the file.
func TestSyncedFileAdmitsWritersUntilClose(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		h := m.open("f", toAppend)
		m.append(h, "one ")
		m.ok(h.Fsync())
		m.appendLine("f", "two ")
		m.appendLine("f", "three")
		reader := m.open("f", unix.O_RDONLY)
		m.closeFile(h)
		m.published("f", "one two three")

		for _, mount := range []*testFS{m, m.second()} {
			e := mount.lookupInRoot(Caller{}, "f")
			_, err := mount.openFound(dentry{eggs.Root, "f"}, e, toAppend)
			m.fails("append", err, eggs.ReadOnly)
			again := mount.open("f", unix.O_RDWR)
			m.fails("write", again.Write(Caller{}, []byte("x"), 0, unix.O_RDWR, false), eggs.ReadOnly)
			again.Release()
		}
		m.reads(reader, "one two three")
	})
}

// TestOverwriteOfSyncedFile: another mount's copy wins although the first writer publishes more versions meanwhile.
// That writer is told that its later bytes have no name. After a removal it is not, as on a local disk.
func TestOverwriteOfSyncedFile(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		h, other := m.syncTwice("f"), m.second()
		copied := other.open("f", unix.O_WRONLY|unix.O_TRUNC)
		other.writeAt(copied, 0, "copy")
		m.writeAt(h, 8, "three ")
		m.ok(h.Fsync())
		other.closeFile(copied)
		m.published("f", "copy")
		m.Poll()
		m.fails("write", h.Write(Caller{}, []byte("four"), 14, unix.O_WRONLY, false), eggs.Stale)

		h = m.syncTwice("g")
		m.writeAt(h, 8, "three")
		other.put("g", unix.O_TRUNC, 0, "copy")
		m.fails("fsync", h.Fsync(), eggs.Stale)
		h.Release()
		m.has("g", "copy", "one two three")

		h = m.syncTwice("removed")
		m.ok(other.Unlink(Caller{}, eggs.Root, "removed"))
		m.writeAt(h, 8, "three")
		m.ok(h.Fsync())
		m.closeFile(h)
	})
}

// TestSyncedFileTakesNoMoreSpace: the versions of a write-once file that is synced on its way share their spans, and
// are thinned like those of a changeable file.
func TestSyncedFileTakesNoMoreSpace(t *testing.T) {
	var retained [2][2]int
	for i, changeable := range []bool{false, true} {
		runWaiting(t, changeable, func(m *testFS) {
			m.config.Limits.FileMemory = 4 << 20
			h, off := m.open("f", unix.O_WRONLY|unix.O_TRUNC), 0
			for _, size := range []int{3 << 19, 100_000, 100_000, 100_000} {
				m.writeAt(h, off, string(fstest.Pattern(size, byte(off))))
				m.ok(h.Fsync())
				off += size
			}
			m.closeFile(h)
			retained[i][0] = m.retainedBytes()
			m.collectAfter(time.Hour)
			retained[i][1] = m.countVersions("f")
		})
	}
	if retained[0][0] > retained[1][0] || retained[0][1] > retained[1][1] {
		t.Errorf("retained bytes, and versions after an hour: %v if write-once, %v if changeable", retained[0], retained[1])
	}
}

// TestFinalFsyncSendsNothingTwice: a stream that is synced at its end is uploaded once, and has one version.
func TestFinalFsyncSendsNothingTwice(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		h, content := m.open("f", unix.O_WRONLY|unix.O_TRUNC), strings.Repeat("x", 1<<20)
		m.writeAt(h, 0, content)
		m.ok(h.Fsync())
		m.closeFile(h)
		if v, err := m.other.Versions(m.ctx, eggs.Root, "f"); len(v) != 1 || v[0].Target != h.node {
			t.Errorf("the versions are %+v, %v; want only the stream %v", v, err, h.node)
		}
		m.has("f", content)
	})
}

// TestRenamePublishesSyncedFile: a temporary file that was synced midway does not replace its target in part.
func TestRenamePublishesSyncedFile(t *testing.T) {
	for _, synced := range []string{"", "one "} {
		runWriteOnce(t, func(m *testFS) {
			m.putElsewhere("f", "old")
			h := m.open("tmp", unix.O_WRONLY|unix.O_EXCL)
			if synced != "" {
				m.writeAt(h, 0, synced)
			}
			m.ok(h.Fsync())
			m.writeAt(h, len(synced), "rest")
			m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0))
			m.published("f", synced+"rest")
		})
	}
}

// TestSyncedFileKeepsItsNode: a file that existed empty is published under another id than its node. Its name then led
// to that id, so SQLite refused further commits, and a reader missed them.
func TestSyncedFileKeepsItsNode(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.putElsewhere("f", "")
		h := m.open("f", unix.O_RDWR)
		m.writeAt(h, 0, "one ")
		m.ok(h.Fsync())
		reader := m.open("f", unix.O_RDONLY)
		if reader.node != h.node {
			t.Errorf("the name leads to the node %v, and the writer has %v", reader.node, h.node)
		}
		m.writeAt(h, 4, "two")
		m.reads(reader, "one two")
	})
}

// TestSyncedFileOverwrittenOnItsMount: the writer's later bytes are refused, as after another mount's overwrite.
func TestSyncedFileOverwrittenOnItsMount(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		slow, quick := m.open("f", unix.O_WRONLY|unix.O_TRUNC), m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeAt(slow, 0, "AAAA")
		m.ok(slow.Fsync())
		m.writeAt(quick, 0, "BB")
		m.closeFile(quick)
		m.fails("write", slow.Write(Caller{}, []byte("CCCC"), 4, unix.O_WRONLY, false), eggs.Stale)
		m.published("f", "BB")
	})
}

// TestFileSyncedAtItsEndIsReplaced: a second saver does not truncate it in place.
func TestFileSyncedAtItsEndIsReplaced(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.putElsewhere("old", "content")
		for _, name := range []string{"new", "old"} {
			first := m.open(name, unix.O_RDWR)
			m.truncateTo(first, 0)
			m.writeAt(first, 0, "first")
			m.ok(first.Fsync())
			time.Sleep(2 * nodes.RetryTimeout) // the callers have no pid
			second := m.open(name, toCopy)
			m.closeFile(first)
			m.published(name, "first")
			m.writeAt(second, 0, "second")
			m.closeFile(second)
			m.published(name, "second")
		}
	})
}

// TestIdleWriterOutlastsOverwrite: a descriptor that another program of its mount has overwritten still has its name.
func TestIdleWriterOutlastsOverwrite(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		idle := m.open("f", unix.O_RDWR)
		m.saveWhole("f", "first")
		m.truncateTo(idle, 0)
		m.writeAt(idle, 0, "second")
		m.closeFile(idle)
		m.published("f", "second")
	})
}

// TestLosersFsyncIsDurable: the bytes of a replacement that has lost are in the cluster when its fsync(2) returns.
func TestLosersFsyncIsDurable(t *testing.T) {
	for _, changeable := range []bool{false, true} {
		runTwo(t, changeable, func(a, b *testFS) {
			a.putElsewhere("f", "old")
			loser := a.open("f", unix.O_WRONLY|unix.O_TRUNC)
			a.writeAt(loser, 0, "one ")
			b.saveWhole("f", "winner")
			for i, part := range []string{"two ", "more"} {
				a.writeAt(loser, 4+4*i, part)
				a.ok(loser.Fsync())
				var sizes []int64
				a.ok(a.other.Unfinished(a.ctx, eggs.Root, func(u client.UnfinishedFile) error {
					sizes = append(sizes, u.Size)
					return nil
				}))
				if want := int64(8 + 4*i); !slices.Contains(sizes, want) {
					t.Fatalf("changeable %t: the checkpoints have %v bytes, want %d", changeable, sizes, want)
				}
			}
			a.closeFile(loser)
			a.has("f", "winner", "one two more")
		})
	}
}

// TestOverwriteFollowsLinkOfContinuedFile: the version that gets the link is newer than the one that was opened.
func TestOverwriteFollowsLinkOfContinuedFile(t *testing.T) {
	for _, isReplacedAgain := range []bool{false, true} {
		runTwo(t, false, func(a, b *testFS) {
			w := a.open("f", unix.O_WRONLY)
			a.writeAt(w, 0, "one ")
			a.ok(w.Fsync())
			h := b.open("f", unix.O_WRONLY|unix.O_TRUNC)
			a.writeAt(w, 4, "two")
			_, err := a.Link(Caller{}, w.node, eggs.Root, "g")
			a.ok(err)
			a.closeFile(w)
			if isReplacedAgain {
				a.closeFile(a.startCopy("f", "meanwhile"))
			}
			b.writeAt(h, 0, "new")
			b.closeFile(h)
			for _, name := range []string{"f", "g"} {
				a.reads(a.open(name, unix.O_RDONLY), "new")
			}
		})
	}
}

// TestOverwriteLosesToSyncedOnes: that fails no call, after others have continued and replaced the file on both mounts.
func TestOverwriteLosesToSyncedOnes(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		w := a.open("f", unix.O_WRONLY)
		a.writeAt(w, 0, "one ")
		a.ok(w.Fsync())
		loser := b.open("f", unix.O_RDWR)
		near := b.startCopy("f", "near")
		a.writeAt(w, 4, "two")
		a.closeFile(w)
		b.truncateTo(loser, 0)
		b.ok(near.Fsync())
		b.writeAt(loser, 0, "loser")
		b.writeAt(near, 4, " again")
		b.closeFile(near)
		a.closeFile(a.startCopy("f", "far"))
		b.ok(loser.Fsync())
		b.closeFile(loser)
		a.reads(a.open("f", unix.O_RDONLY), "far")
	})
}

// TestIdleWriterOutlastsRename: the rename of an unpublished file takes effect at its close, so a program can still
// open the old file after rename(2) has returned. On a local disk it would have the new one.
func TestIdleWriterOutlastsRename(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		renamed := m.open("tmp", unix.O_WRONLY)
		m.writeAt(renamed, 0, "first")
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0))
		idle := m.open("f", unix.O_RDWR)
		m.closeFile(renamed)
		m.truncateTo(idle, 0)
		m.writeAt(idle, 0, "second")
		m.closeFile(idle)
		m.published("f", "second")
	})
}

// TestSyncedFileOutlastsUseOfOldName: after another mount has renamed a synced file, what this mount does with the old
// name concerns another file.
func TestSyncedFileOutlastsUseOfOldName(t *testing.T) {
	rename := func(m *testFS, from, to string) {
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, from, eggs.Root, to, 0))
	}
	put := func(m *testFS, name string) { m.put(name, unix.O_WRONLY|unix.O_TRUNC, 0, "mine") }
	for name, use := range map[string]func(*testFS){
		"create":      func(m *testFS) { put(m, "log") },
		"overwrite":   func(m *testFS) { m.putElsewhere("log", "new"); put(m, "log") },
		"unlink":      func(m *testFS) { m.putElsewhere("log", "new"); m.ok(m.Unlink(Caller{}, eggs.Root, "log")) },
		"rename":      func(m *testFS) { m.putElsewhere("log", "new"); rename(m, "log", "other") },
		"rename over": func(m *testFS) { put(m, "other"); rename(m, "other", "log") },
	} {
		t.Run(name, func(t *testing.T) {
			runWriteOnce(t, func(m *testFS) {
				h := m.open("log", toAppend)
				m.append(h, "one ")
				m.ok(h.Fsync())
				m.ok(m.other.Rename(m.ctx, eggs.Root, "log", eggs.Root, "log.1", false))
				time.Sleep(time.Minute) // until the mount has forgotten the name
				use(m)
				m.append(h, "two ")
				m.ok(h.Fsync())
				m.published("log.1", "one two ")
			})
		})
	}
}

// TestSyncedFileOverwrittenAndRenamed: the writer is told also if neither file has the name any more.
func TestSyncedFileOverwrittenAndRenamed(t *testing.T) {
	for name, renameFirst := range map[string]bool{"renamed first": true, "overwritten first": false} {
		t.Run(name, func(t *testing.T) {
			runTwo(t, false, func(a, b *testFS) {
				for _, other := range []*testFS{a, b} {
					h := a.open("f", toCopy)
					a.writeAt(h, 0, "old")
					a.ok(h.Fsync())
					time.Sleep(time.Minute)
					if !renameFirst {
						other.closeFile(other.startCopy("f", "NEW"))
					}
					other.ok(other.Rename(other.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0))
					if renameFirst {
						b.closeFile(b.startCopy("g", "NEW"))
					}
					a.fails("write", cmp.Or(tryWrite(h, 3, 1), h.Fsync()), eggs.Stale)
					a.published("g", "NEW")
				}
			})
		})
	}
}

// TestSyncedFileIsNotItsOwnOverwrite: the writer of a removed file gets no error, also if that has replaced another.
func TestSyncedFileIsNotItsOwnOverwrite(t *testing.T) {
	for name, flags := range map[string]uint32{"O_TRUNC": toCopy, "O_RDWR": unix.O_RDWR} {
		t.Run(name, func(t *testing.T) {
			runTwo(t, false, func(a, b *testFS) {
				a.closeFile(a.open("f", toCopy))
				h := a.open("f", flags)
				a.writeAt(h, 0, "one")
				a.ok(h.Fsync())
				a.writeAt(h, 3, "two")
				b.ok(b.Unlink(Caller{}, eggs.Root, "f"))
				a.closeFile(h)
			})
		})
	}
}
