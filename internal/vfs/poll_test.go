package vfs

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/spool"
	"eggsfs/internal/testing/fstest"
	"eggsfs/wire"
)

// TestLogAfterBurst: a log is published again in the first poll in which it grows slowly. Growth was counted from the
// last version, so one burst stopped the publishing for good.
func TestLogAfterBurst(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h, burst := m.open("log", toAppend), strings.Repeat("b", 2*logPart+1)
		m.append(h, burst)
		m.Poll()
		if _, err := m.mem.Lookup(m.ctx, eggs.Root, "log"); !errors.Is(err, eggs.NotExist) {
			m.t.Fatalf("lookup during the burst: %v, want NotExist", err)
		}
		m.append(h, "line\n")
		m.Poll()
		m.published("log", burst+"line\n")
	})
}

// TestTruncatedLog: a log is published after O_TRUNC or truncate(2), from its first new line on. It replaces the old
// content, and survives a failed publish also after it has left the memory.
func TestTruncatedLog(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("log", "earlier run\n")
		h, line := m.open("log", toAppend|unix.O_TRUNC), strings.Repeat("l", 2*spool.MinMemory+1)
		m.Poll()
		m.published("log", "earlier run\n")

		m.append(h, line)
		m.mem.SetHook(func(c fstest.Call) error {
			if c.Op != "Close" {
				return nil
			}
			m.mem.SetHook(nil)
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
		m.ok(m.mem.SetPolicy(m.ctx, dir.ID, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		h := m.open("log", toAppend)
		defer h.Release()
		m.append(h, "half")
		listed := h.file.changeable.Load()
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "log", dir.ID, "log", 0))
		if h.file.isChangeable() {
			m.t.Fatal("the file is still changeable after the rename")
		}
		listed.publishLog()
		if _, err := m.mem.Lookup(m.ctx, dir.ID, "log"); eggs.KindOf(err) != eggs.NotExist {
			m.t.Errorf("before the close, another mount's lookup returns %v; want NotExist", err)
		}
	})
}
