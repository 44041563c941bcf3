package vfs

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/writeback"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestLogAfterBurst: a log is published again in the first poll in which it grows slowly. Growth was counted from the
// last version, so one burst stopped the publishing for good.
func TestLogAfterBurst(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h, burst := m.open("log", toAppend), strings.Repeat("b", 2*writeback.LogBytes+1)
		m.append(h, burst)
		m.Poll()
		if _, err := m.other.Lookup(m.ctx, eggs.Root, "log"); !errors.Is(err, eggs.NotExist) {
			m.t.Fatalf("lookup during the burst: %v, want NotExist", err)
		}
		m.append(h, "line\n")
		m.Poll()
		m.published("log", burst+"line\n")
	})
}

// TestCopyBesideReader: the interval for which a file without O_APPEND is watched begins when its writer opens it, also
// if a reader has had it open for longer.
func TestCopyBesideReader(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("out", "one\n")
		m.open("out", unix.O_RDONLY)
		time.Sleep(pollInterval)
		m.writeAt(m.open("out", unix.O_RDWR), len("one\n"), "two\n")
		m.Poll()
		m.published("out", "one\n")
		time.Sleep(pollInterval)
		m.Poll()
		m.published("out", "one\ntwo\n")
	})
}

// TestLogAfterSlowPublish: a publish that has waited for the cluster does not delay the next one. A log was left
// unpublished for twenty times as long as that wait.
func TestLogAfterSlowPublish(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("log", toAppend)
		m.append(h, "one\n")
		m.hook.Set(func(c memcluster.Call) error {
			if c.Op == "Close" {
				time.Sleep(2 * time.Second)
			}
			return nil
		})
		m.Poll()
		m.append(h, "two\n")
		time.Sleep(pollInterval)
		m.Poll()
		m.published("log", "one\ntwo\n")
	})
}

// TestTruncatedLog: a log is published after O_TRUNC or truncate(2). Its new content replaces the old one, and
// survives a failed publish also after it has left the memory.
func TestTruncatedLog(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("log", "earlier run\n")
		h, line := m.open("log", toAppend|unix.O_TRUNC), strings.Repeat("l", 2*spool.MinMemory+1)
		m.published("log", "")

		m.append(h, line)
		m.hook.Set(func(c memcluster.Call) error {
			if c.Op != "Close" {
				return nil
			}
			m.hook.Set(nil)
			return eggs.Timeout
		})
		m.Poll()
		m.Poll()
		m.published("log", line)

		m.ok(m.resizeNode(h.node, 1))
		m.append(h, "ine\n")
		m.Poll()
		m.published("log", "line\n")
	})
}

// A new log may be renamed into a write-once directory after Poll has listed it. It must then wait for its close.
func TestPollSkipsFileThatBecameWriteOnce(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		dir, err := m.Mkdir(Caller{}, eggs.Root, "once", 0o755)
		m.ok(err)
		m.ok(m.backend.SetPolicy(m.ctx, dir.ID, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		h := m.open("log", toAppend)
		defer h.Release()
		m.append(h, "half")
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "log", dir.ID, "log", 0))
		if h.file.isChangeable() {
			m.t.Fatal("the file is still changeable after the rename")
		}
		h.file.writeBack()
		if _, err := m.other.Lookup(m.ctx, dir.ID, "log"); eggs.KindOf(err) != eggs.NotExist {
			m.t.Errorf("before the close, another mount's lookup returns %v; want NotExist", err)
		}
	})
}

// TestGrowingFile: "job > out" is published while it runs. A copy is not, even if a poll comes just after its start,
// and neither is a file that is changed in place.
func TestGrowingFile(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		for _, name := range []string{"again", "copy", "db"} {
			m.put(name, 0, 0, "old")
		}
		out, again := m.open("out", unix.O_WRONLY), m.open("again", unix.O_WRONLY|unix.O_TRUNC)
		stream, db := m.open("copy", unix.O_WRONLY|unix.O_TRUNC), m.open("db", unix.O_RDWR)
		for i := range 3 {
			for _, h := range []*Handle{out, again, db} {
				m.writeAt(h, i, "x")
			}
			m.writeAt(stream, int(stream.file.body.Size()), strings.Repeat("c", 1+i*writeback.LogBytes))
			m.Poll()
			time.Sleep(pollInterval)
			if i > 0 {
				m.published("out", "xxx"[:i+1])
				m.published("again", "xxx"[:i+1])
			}
			m.published("copy", "old")
			m.published("db", "old")
		}
	})
}

// TestCopyAfterPause: a copy that was published during a pause does not go on in a spill file, which it may not fit.
func TestCopyAfterPause(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.config.Limits.SpillMax = 4 * spool.MinMemory
		h, part := m.open("f", unix.O_WRONLY), strings.Repeat("c", 2*spool.MinMemory)
		m.writeAt(h, 0, part)
		time.Sleep(pollInterval)
		m.Poll()
		m.published("f", part)
		for i := 1; i < 8; i++ {
			m.writeAt(h, i*len(part), part)
		}
		m.closeFile(h)
		m.published("f", strings.Repeat(part, 8))
	})
}

// startPolling starts another mount, which polls in the background.
func (m *testFS) startPolling() *testFS {
	c := m.config
	c.PollInterval = 0
	return m.mount(m.t, c)
}

// TestPollOfStalledFile: a file whose shard does not answer has one poll in progress, and the other files are published
// and refreshed meanwhile. One goroutine polled all files, so it stopped them all.
func TestPollOfStalledFile(t *testing.T) {
	runChangeable(t, func(other *testFS) {
		m := other.startPolling()
		defer m.Close()
		other.appendLine("stalled", "old\n")
		other.appendLine("followed", "old\n")
		stalled, followed := m.open("stalled", toAppend), m.open("followed", unix.O_RDONLY)
		log := m.open("log", toAppend)
		m.append(stalled, "new\n")
		answer := make(chan struct{})
		resume := sync.OnceFunc(func() { close(answer) })
		defer resume()
		m.hook.Set(func(c memcluster.Call) error {
			if c.Name == "stalled" {
				<-answer
			}
			return nil
		})
		time.Sleep(pollInterval + 2*pollPatience)
		for i := range 3 {
			m.append(log, "line\n")
			other.appendLine("followed", "line\n")
			time.Sleep(pollInterval + pollPatience)
			m.published("log", strings.Repeat("line\n", i+1))
			if got, want := followed.file.currentAttr().Size, int64(4+5*(i+1)); got != want {
				m.t.Fatalf("the reader's file has %d bytes, want %d", got, want)
			}
		}
		stacks := make([]byte, 1<<22)
		polls := bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("(*file).poll("))
		if polls != 1 {
			m.t.Errorf("%d polls of the stalled file are in progress, want 1", polls)
		}
		resume()
		time.Sleep(fewRequests)
		m.published("stalled", "old\nnew\n")
	})
}

// TestCopyAfterSlowPoll: growth is measured over a whole interval, also if a poll ends just before the next round.
func TestCopyAfterSlowPoll(t *testing.T) {
	runChangeable(t, func(other *testFS) {
		m := other.startPolling()
		defer m.Close()
		h, part := m.open("copy", toAppend), strings.Repeat("c", writeback.LogBytes/2)
		m.append(h, part+part+part)
		h.file.io.Lock()
		time.Sleep(2*pollInterval + pollPatience - time.Millisecond)
		h.file.io.Unlock()
		for range 10 {
			m.append(h, part)
			time.Sleep(pollInterval / 4)
		}
		if _, err := m.other.Lookup(m.ctx, eggs.Root, "copy"); !errors.Is(err, eggs.NotExist) {
			m.t.Errorf("lookup during the copy: %v, want NotExist", err)
		}
	})
}

// TestCopyBesideIdleWriter: a new writer is watched for a whole interval, also if an unused handle has been open longer.
func TestCopyBesideIdleWriter(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("out", "one\n")
		m.open("out", unix.O_RDWR)
		time.Sleep(pollInterval)
		m.writeAt(m.open("out", unix.O_RDWR), 4, "two\n")
		m.Poll()
		m.published("out", "one\n")
		time.Sleep(pollInterval)
		m.Poll()
		m.published("out", "one\ntwo\n")
	})
}
