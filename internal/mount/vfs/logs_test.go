package vfs

import (
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

// opensWith checks what a new reader gets.
func (m *testFS) opensWith(name, want string) {
	m.t.Helper()
	h := m.open(name, unix.O_RDONLY)
	defer h.Release()
	m.reads(h, want)
}

// TestReaderGetsUnpublishedLines: `cp log log.1 && : >log` lost the lines that another mount had not published yet. The
// file need not have been a log before, and may have been idle for long.
func TestReaderGetsUnpublishedLines(t *testing.T) {
	needs.Time(t)
	runChangeable(t, func(m *testFS) {
		m.putElsewhere("log", "one\n")
		h, reader, want := m.open("log", toAppend), m.second(), "one\n"
		for _, before := range []func(){
			func() {},
			func() {},
			func() { time.Sleep(2 * logMarkTime) },
			func() { reader.closeFile(reader.open("log", unix.O_WRONLY|unix.O_TRUNC)); want = "" },
		} {
			before()
			reader.opensWith("log", want)
			m.append(h, "line\n")
			want += "line\n"
			reader.opensWith("log", want)
		}
	})
}

// TestReaderGetsLinesOfAllMounts: an appender that has nothing to publish does not end the request for the others.
func TestReaderGetsLinesOfAllMounts(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("log", "")
		idle, busy := m.second(), m.second()
		h := idle.open("log", toAppend)
		idle.append(h, "one\n")
		busy.append(busy.open("log", toAppend), "two\n")
		idle.ok(h.Fsync())
		m.opensWith("log", "one\ntwo\n")
	})
}

// TestReaderGetsLinesOfRedirection: the output of `job > out` counts as a log once a poll has published it. It stays
// one through reads, fsync(2) and another mount's truncation.
func TestReaderGetsLinesOfRedirection(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("out", unix.O_WRONLY|unix.O_TRUNC)
		m.writeAt(h, 0, "one\n")
		time.Sleep(pollInterval)
		m.Poll()
		reader, want := m.second(), "one\n"
		for _, before := range []func(){
			func() {},
			func() {},
			func() { m.ok(h.Fsync()) },
			func() {
				reader.closeFile(reader.open("out", unix.O_WRONLY|unix.O_TRUNC))
				want = string(make([]byte, len(want)))
			},
			func() {},
		} {
			before()
			m.writeAt(h, len(want), "line\n")
			want += "line\n"
			reader.opensWith("out", want)
		}
	})
}

// TestReadToTheEndGetsItsLease: it was refused like the open of a log, so the kernel cached pages without a lease. A
// descriptor for reading and writing then missed another mount's writes.
func TestReadToTheEndGetsItsLease(t *testing.T) {
	for _, synced := range []bool{false, true} {
		runChangeable(t, func(m *testFS) {
			m.putElsewhere("f", "old text")
			other := m.second()
			other.open("f", unix.O_RDWR)
			h := m.open("f", unix.O_RDWR)
			m.writeAt(h, 4, "line")
			if synced {
				m.ok(h.Fsync())
			}
			reader := other.open("f", unix.O_RDONLY)
			other.reads(reader, "old line")
			if reader.inode.pages.Stale() {
				t.Errorf("synced %v: the pages have no lease", synced)
			}
		})
	}
}

// TestReaderPublishesNoCopy: a copy over a log stays invisible, however it has opened the file.
func TestReaderPublishesNoCopy(t *testing.T) {
	for _, flags := range []uint32{unix.O_WRONLY | unix.O_TRUNC, unix.O_WRONLY, unix.O_RDWR} {
		runChangeable(t, func(m *testFS) {
			m.appendLine("log", "one\n")
			m.writeAt(m.open("log", flags), 0, "half of a copy")
			m.second().opensWith("log", "one\n")
		})
	}
}

// TestReaderOutlastsSilentAppender: the open gives up after maxLogWait, and reads the published lines.
func TestReaderOutlastsSilentAppender(t *testing.T) {
	runMounts(t, true, func(a, b *lockMount) {
		b.appendLine("log", "one\n")
		b.append(b.open("log", toAppend), "two\n")
		b.cut(true)
		defer b.cut(false)
		time.Sleep(time.Second)
		e := a.lookupInRoot(Caller{}, "log")
		start := time.Now()
		h, err := a.Open(a.ctx, Caller{}, e.ID, unix.O_RDONLY)
		if a.ok(err); time.Since(start) > maxLogWait+fewRequests {
			t.Errorf("the open has waited for %v", time.Since(start))
		}
		a.reads(h, "one\n")
	})
}

// TestOnlyRecentLogsCostCommits: beside another mount's writer, other files are read as in a quiet directory.
func TestOnlyRecentLogsCostCommits(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("old log", "text")
		time.Sleep(logMarkTime + time.Minute)
		m.put("plain", 0, 0, "text")
		m.appendLine("log", "text")
		m.writeAt(m.open("busy", unix.O_WRONLY|unix.O_TRUNC), 0, "text")
		time.Sleep(5 * time.Second) // for the return of the delegation
		reader := m.second()
		var commits atomic.Int32
		m.world.AfterRequest(func(method wire.Method) {
			if method == wire.MethodShard {
				commits.Add(1)
			}
		})
		for _, name := range []string{"plain", "old log", "log"} {
			reader.open(name, unix.O_RDONLY).Release()
			if n := commits.Load(); (n > 0) != (name == "log") {
				t.Errorf("%d commits after the open of %q", n, name)
			}
		}
	})
}

// TestReaderGetsLinesOfAnnouncedFile: a log that is created with O_RDWR under a delegation gets its name only when
// another mount looks. That empty version was no log, so the reader missed the lines that had been appended before.
func TestReaderGetsLinesOfAnnouncedFile(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("log", unix.O_RDWR|unix.O_APPEND)
		if h.file.info().id != 0 {
			t.Fatal("the name is not postponed")
		}
		m.append(h, "one\n")
		m.second().opensWith("log", "one\n")
	})
}
