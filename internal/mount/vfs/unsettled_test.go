package vfs

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// overwrite opens the write-once file f, and gives it unpublished content.
func (m *testFS) overwrite() *Handle {
	m.t.Helper()
	m.writeOnce()
	m.ok(m.createIn(thread, eggs.Root, "f"))
	h := m.open("f", unix.O_RDWR)
	_, err := m.SetAttr(Caller{}, h.node, h, new(uint64), client.SetAttr{})
	m.ok(err)
	m.append(h, "new")
	return h
}

// unlinkUnanswered applies an unlink of f and loses its reply. The next lookup times out, and then the outage ends.
func (m *testFS) unlinkUnanswered() {
	m.t.Helper()
	var apply func() error
	m.setBackend(lostReplies{m.backend, &apply})
	m.kind("unlink", m.Unlink(thread, eggs.Root, "f"), eggs.Indeterminate)
	m.ok(apply())
	m.once("Lookup", func() error { return eggs.Timeout })
}

// TestCloseAfterUnansweredUnlink: a close that cannot learn the outcome of an unlink fails. It published the file if
// the outage ended in time, and so brought the name back.
func TestCloseAfterUnansweredUnlink(t *testing.T) {
	renameOver := func(m *testFS) *Handle {
		m.putElsewhere("f", "old")
		h := m.open("tmp", unix.O_WRONLY)
		m.writeAt(h, 0, "new")
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "tmp", eggs.Root, "f", 0))
		return h
	}
	for name, c := range map[string]struct {
		changeable bool
		open       func(*testFS) *Handle
		want       error
	}{
		"an overwrite looks for its leased file": {true, (*testFS).overwrite, nil},
		"renamed over a write-once file":         {false, renameOver, eggs.Timeout},
		"renamed over a changeable file":         {true, renameOver, eggs.Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			runInCluster(t, client.Options{}, filesTag(c.changeable), func(m *testFS) {
				h := c.open(m)
				m.unlinkUnanswered()
				if err := h.Flush(Caller{}, 0); !errors.Is(err, c.want) {
					m.t.Errorf("close: %v, want %v", err, c.want)
				}
				h.Release()
				if _, err := m.other.Lookup(m.ctx, eggs.Root, "f"); !errors.Is(err, eggs.NotExist) {
					m.t.Errorf("lookup: %v, want NotExist", err)
				}
			})
		})
	}
}

// TestCreateAfterUnansweredUnlink: no file is created under a name before its unlink is settled. The unlink was then
// applied to the new file, whose close succeeded and published nothing.
func TestCreateAfterUnansweredUnlink(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("f", "old")
		defer m.open("f", unix.O_RDONLY).Release()
		m.unlinkUnanswered()
		_, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "f")
		if eggs.KindOf(err) == eggs.Timeout { // the program tries again
			_, err = m.Lookup(m.ctx, Caller{}, eggs.Root, "f")
		}
		m.kind("lookup", err, eggs.NotExist)
		_, h, err := m.Create(m.ctx, Caller{}, eggs.Root, "f", toAppend, 0o644)
		m.ok(err)
		m.append(h, "new")
		m.closeFile(h)
		m.published("f", "new")
	})
}

// TestUnlockAfterUnknownUnlink: an unlock finds out the outcome before it publishes the locked file.
func TestUnlockAfterUnknownUnlink(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.overwrite()
		defer h.Release()
		m.lockFile(h)
		m.setBackend(lostReplies{m.backend, new(func() error)})
		m.kind("unlink", m.Unlink(thread, eggs.Root, "f"), eggs.Indeterminate)
		lost, err := m.locks.publish(h, h.name(), 0)
		m.ok(errors.Join(lost, err))
		m.published("f", "new")
	})
}
