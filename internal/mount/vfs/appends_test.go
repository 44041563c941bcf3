package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// TestAppendsAfterRestartOfLog: one mount restarts a log and keeps it open, and then another one appends to it. The
// first mount's next publish discarded those lines, because the truncation or the rename took effect only then.
func TestAppendsAfterRestartOfLog(t *testing.T) {
	for name, c := range map[string]struct {
		restart func(m *testFS) *Handle
		left    string
	}{
		"O_TRUNC": {restart: func(m *testFS) *Handle { return m.open("log", toAppend|unix.O_TRUNC) }},
		"ftruncate": {restart: func(m *testFS) *Handle {
			h := m.open("log", toAppend)
			m.truncateTo(h, 0)
			return h
		}},
		"ftruncate of the end": {left: "la", restart: func(m *testFS) *Handle {
			h := m.open("log", toAppend)
			m.truncateTo(h, 2)
			return h
		}},
		"truncate": {restart: func(m *testFS) *Handle {
			h := m.open("log", toAppend)
			m.ok(m.resizeNode(h.node, 0))
			return h
		}},
		"rename": {restart: func(m *testFS) *Handle {
			h := m.open("log.new", toAppend)
			m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "log.new", eggs.Root, "log", 0))
			return h
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runChangeable(t, func(m *testFS) {
				m.appendLine("log", "last run\n")
				h := c.restart(m)
				m.append(h, "mine\n")
				m.second().appendLine("log", "theirs\n")
				m.closeFile(h)
				m.published("log", c.left+"theirs\nmine\n")
			})
		})
	}
}

// TestRestartOfCopyIsInvisible: without O_APPEND, other mounts see the old content until the close.
func TestRestartOfCopyIsInvisible(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.put("f", 0, 0, "old")
		h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeAt(h, 0, "half")
		m.truncateTo(h, 2)
		m.published("f", "old")
		m.closeFile(h)

		h = m.open("f.new", unix.O_WRONLY)
		m.writeAt(h, 0, "new")
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "f.new", eggs.Root, "f", 0))
		m.published("f", "ha")
		m.closeFile(h)
	})
}
