package vfs

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// runWriteOnce is runChangeable in a directory of write-once files.
func runWriteOnce(t *testing.T, test func(*testFS)) {
	runChangeable(t, func(m *testFS) {
		m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		test(m)
	})
}

// TestUnarchivedFileStaysUnderConstruction: a file whose name can have no version stays available to "eggs undelete
// --unfinished". The failed close aborted its writer.
func TestUnarchivedFileStaysUnderConstruction(t *testing.T) {
	for _, size := range []int{10, 2 * spool.MinMemory} {
		runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
			h := m.open("tmp", unix.O_WRONLY)
			m.ok(tryWrite(h, 0, size))
			m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0)) // no lease keeps that name free
			_, err := m.other.Mkdir(m.ctx, eggs.Root, "f", client.CreateOptions{})
			m.ok(err)
			m.fails("close", h.Flush(Caller{}, 0), eggs.IsDir)
			h.Release()
			synctest.Wait()
			m.ok(m.other.Unfinished(m.ctx, eggs.Root, func(u client.UnfinishedFile) error {
				_, err := m.other.Finish(m.ctx, u, eggs.Root, "restored", false)
				return err
			}))
			m.has("restored", strings.Repeat("x", size))
		})
	}
}

// TestCloseInOutageKeepsBytes: the content of a close that has timed out becomes an unfinished version at RELEASE.
func TestCloseInOutageKeepsBytes(t *testing.T) {
	runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
		h := m.open("f", unix.O_WRONLY)
		m.append(h, "content")
		m.world.Refuse(wire.MethodShard, 1<<30, eggs.Unavailable)
		if err := h.Flush(Caller{}, 0); !isOutage(err) {
			m.t.Fatalf("close: %v, want a timeout", err)
		}
		m.world.Calm()
		h.Release()
		m.has("f", "", "content")
	})
}

// TestQueuedFileIsIndeterminate: a close after fsync(2) that times out while write-behind has its file must not claim
// that it had no effect.
func TestQueuedFileIsIndeterminate(t *testing.T) {
	runInCluster(t, client.Options{WriteBehind: true}, &wire.Policies{}, func(m *testFS) {
		dir, err := m.Mkdir(Caller{}, eggs.Root, "d", 0o755)
		m.ok(err)
		_, h, err := m.Create(m.ctx, Caller{}, dir.ID, "f", unix.O_WRONLY|unix.O_TRUNC, 0o644)
		m.ok(err)
		defer h.Release()
		m.append(h, "content")
		m.saveAsReader(h)
		_, err = m.client.Lookup(m.ctx, dir.ID, "f") // takes the exclusive lease
		m.fails("lookup", err, eggs.NotExist)
		m.world.Refuse(wire.MethodShard, 1<<30, eggs.Unavailable)
		m.fails("close", h.Flush(Caller{}, 0), eggs.Indeterminate)
		m.world.Calm()
		m.ok(m.Sync())
		_, err = m.other.Lookup(m.ctx, dir.ID, "f")
		m.ok(err)
	})
}

// TestShutdownReportsStuckSave: a write-once file whose save ignores the cancellation is lost, also if its RELEASE
// began that. The file had ended, and so did not count as unpublished.
func TestShutdownReportsStuckSave(t *testing.T) {
	runWriteOnce(t, func(m *testFS) {
		m.append(m.open("open", unix.O_WRONLY), "half")
		released := m.open("released", unix.O_WRONLY)
		m.append(released, "half")
		released.file.setState(torn)
		stuck := make(chan struct{})
		defer close(stuck)
		m.hook.Set(func(c memcluster.Call) error {
			if c.Op == "Save" {
				<-stuck
			}
			return nil
		})
		go released.Release()
		synctest.Wait()
		err := m.Shutdown(func() <-chan struct{} { return stuck })
		if !errors.Is(err, ErrTooLate) || strings.Count(err.Error(), "shutdown: save") != 2 {
			m.t.Errorf("Shutdown: %v, want two losses", err)
		}
	})
}

// A loss that close(2) has reported is no error of the shutdown, wherever the RELEASE falls. What is written after the
// close, as a mapping does, has not been reported.
func TestShutdownAfterFailedClose(t *testing.T) {
	for mode, run := range map[string]func(*testing.T, func(*testFS)){
		"changeable": runChangeable, "write-once": runWriteOnce,
	} {
		for _, release := range []string{"before", "during", "during, content lost", "never", "after a write"} {
			t.Run(mode+"/"+release, func(t *testing.T) {
				run(t, func(m *testFS) { m.shutDownAfterFailedClose(release) })
			})
		}
	}
}

func (m *testFS) shutDownAfterFailedClose(release string) {
	h := m.open("f", unix.O_RDWR)
	m.append(h, "mine")
	m.hook.Set(func(c memcluster.Call) error {
		if c.Op == "Close" {
			return eggs.E("test", eggs.Permission, "")
		}
		return nil
	})
	if release == "during, content lost" { // as after a write that failed
		h.file.err = eggs.Permission
	}
	m.fails("close", h.Flush(Caller{}, 0), eggs.Permission)
	unreported := false
	switch release {
	case "before":
		h.Release()
	case "after a write":
		unreported = h.file.isChangeable()
		if unreported {
			m.append(h, "more")
		}
	}
	err := m.Shutdown(func() <-chan struct{} {
		if strings.HasPrefix(release, "during") {
			h.Release()
		}
		return inBackground(func() {})
	})
	if (err != nil) != unreported {
		m.t.Errorf("Shutdown: %v, want an error: %v", err, unreported)
	}
}

// scripted answers each search for the holders of a file with held. Its processes have one thread.
type scripted struct {
	blind
	held *procfs.Holder
}

func (scripted) ProcessOf(thread uint32) uint32 { return thread }
func (scripted) SameProcess(a, b uint32) bool   { return a == b }
func (s scripted) Inspect(procfs.Close) procfs.CloseInfo {
	return procfs.CloseInfo{By: procfs.ByWriter, Held: *s.held}
}

// TestLastWriterPublishesDespiteChild: the last writer's close publishes, although a child of the first one has
// inherited a descriptor, so that its RELEASE has not come. An opener that has not closed the file still delays that.
func TestLastWriterPublishesDespiteChild(t *testing.T) {
	for firstCloser, published := range map[uint32]bool{1: true, 3: false} {
		runWriteOnce(t, func(m *testFS) {
			held := procfs.Another
			m.procs = scripted{held: &held}
			e, first, err := m.Create(m.ctx, Caller{PID: 1}, eggs.Root, "f", unix.O_WRONLY, 0o644)
			m.ok(err)
			second, err := m.Open(m.ctx, Caller{PID: 2}, e.ID, unix.O_WRONLY)
			m.ok(err)
			m.ok(second.Write(Caller{PID: 2}, []byte("content"), 0, unix.O_WRONLY, false))
			m.ok(first.Flush(Caller{PID: firstCloser}, 0))
			held = procfs.Nobody
			m.ok(second.Flush(Caller{PID: 2}, 0))
			if _, err := m.other.Lookup(m.ctx, eggs.Root, "f"); (err == nil) != published {
				m.t.Errorf("after closes by %d and 2: lookup: %v, want published %t", firstCloser, err, published)
			}
		})
	}
}

// A process closes a second handle while it holds the first, as "echo > /dev/stdout" does, and touch(1) with an
// inherited descriptor. The last close publishes without waiting for the second handle's RELEASE.
func TestLastClosePublishesBeforeEarlierRelease(t *testing.T) {
	for _, secondOpener := range []uint32{1, 2} {
		runWriteOnce(t, func(m *testFS) {
			held := procfs.Itself
			m.procs = scripted{held: &held}
			e, first, err := m.Create(m.ctx, Caller{PID: 1}, eggs.Root, "f", unix.O_WRONLY, 0o644)
			m.ok(err)
			m.ok(first.Write(Caller{PID: 1}, []byte("content"), 0, unix.O_WRONLY, false))
			second, err := m.Open(m.ctx, Caller{PID: secondOpener}, e.ID, unix.O_WRONLY)
			m.ok(err)
			m.ok(second.Flush(Caller{PID: secondOpener}, 0))
			if secondOpener != 1 {
				held = procfs.Another
				m.ok(first.Flush(Caller{PID: secondOpener}, 0))
			}
			_, err = m.other.Lookup(m.ctx, eggs.Root, "f")
			m.fails("lookup before the last close", err, eggs.NotExist)
			held = procfs.Nobody
			m.ok(first.Flush(Caller{PID: 1}, 0))
			m.published("f", "content")
		})
	}
}

// TestStagedFileKeepsInode: fsync(2) does not change the inode number of a file that is written sequentially while
// the mount's memory is exhausted.
func TestStagedFileKeepsInode(t *testing.T) {
	for _, steps := range []string{"Ws", "wsW", "wsWs", "wsWsW"} { // a small write, a large one, fsync(2)
		t.Run(steps, func(t *testing.T) {
			runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
				m.config.Limits.FileMemory, m.config.Limits.TotalMemory = 1<<20, -1
				h, want := m.open("f", toAppend), ""
				defer h.Release()
				for i, step := range steps {
					if step == 's' {
						m.saveAsReader(h)
						continue
					}
					part := string(fstest.Pattern(map[rune]int{'w': 5000, 'W': 2 * spool.MinMemory}[step], byte(i)))
					m.ok(h.Write(Caller{}, []byte(part), int64(len(want)), toAppend, false))
					want += part
				}
				m.ok(h.Flush(Caller{}, 0))
				m.has("f", want)
				e, err := m.other.Lookup(m.ctx, eggs.Root, "f")
				if m.ok(err); e.Target != h.node {
					m.t.Errorf("published as %v, but fstat(2) has shown %v", e.Target, h.node)
				}
			})
		})
	}
}

// TestSyncedBytesOutliveTheirWriter: a file that becomes a stream may need another writer, as after a truncation. What
// fsync(2) has saved must be in the cluster all the time, in case the mount dies.
func TestSyncedBytesOutliveTheirWriter(t *testing.T) {
	runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
		h := m.open("f", unix.O_WRONLY)
		defer h.Release()
		m.ok(tryWrite(h, 0, 1000))
		m.saveAsReader(h)
		m.ok(h.file.truncate(requester{h: h}, 900))
		m.ok(tryWrite(h, 900, 2*spool.MinMemory))
		time.Sleep(time.Second) // on the fake clock: an abort sends its request in the background
		var sizes []int64
		m.ok(m.other.Unfinished(m.ctx, eggs.Root, func(u client.UnfinishedFile) error {
			sizes = append(sizes, u.Size)
			return nil
		}))
		if len(sizes) != 1 || sizes[0] < 900 {
			m.t.Errorf("the unfinished files have %v bytes, want one with at least 900", sizes)
		}
		m.ok(h.Flush(Caller{}, 0))
		m.has("f", strings.Repeat("x", 900+2*spool.MinMemory))
	})
}
