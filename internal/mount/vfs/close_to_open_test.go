package vfs

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// readsThrough checks what a handle reads.
func (m *testFS) readsThrough(h *Handle, want string) {
	m.t.Helper()
	buf := make([]byte, len(want)+1)
	n, view, err := h.Read(buf, 0)
	m.ok(err)
	got := string(buf[:n])
	if view != nil {
		got = string(slices.Concat(view.Slices...))
		view.Release()
	}
	if got != want {
		m.t.Fatalf("the handle reads %q, want %q", got, want)
	}
}

// TestOpenBesideWriter: while a program had unpublished changes, no open(2) on its mount saw what another mount had
// written and closed.
func TestOpenBesideWriter(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putElsewhere("f", "....")
		writer := m.open("f", unix.O_WRONLY)
		m.writeAt(writer, 0, "b")
		a := m.second()
		other := a.open("f", unix.O_WRONLY)
		a.writeAt(other, 3, "aa")
		a.closeFile(other)
		reader := m.open("f", unix.O_RDONLY)
		m.readsThrough(reader, "b..aa")
		m.published("f", "...aa")
		m.closeFile(reader)
		m.closeFile(writer)
		m.published("f", "b..aa")
	})
}

// TestOpenBesideCopy: an open(2) must not merge a copy with another mount's, of which one has to win whole.
func TestOpenBesideCopy(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		a := m.second()
		mine, theirs := m.open("f", unix.O_WRONLY|unix.O_TRUNC), a.open("f", unix.O_WRONLY|unix.O_TRUNC)
		a.writeAt(theirs, 0, "theirs")
		a.closeFile(theirs)
		m.closeFile(m.open("f", unix.O_RDONLY))
		m.writeAt(mine, 0, "my")
		m.closeFile(mine)
		m.published("f", "my")
	})
}

// TestFsyncOnBothMounts: a descriptor without changes went on reading its version after an fsync(2) on both mounts.
func TestFsyncOnBothMounts(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		a := m.second()
		reader, writer := m.open("f", unix.O_RDWR), a.open("f", unix.O_RDWR)
		m.readsThrough(reader, "old")
		a.writeAt(writer, 0, "new")
		m.ok(writer.Fsync())
		m.ok(reader.Fsync())
		m.readsThrough(reader, "new")
		m.closeFile(reader)
		a.closeFile(writer)
	})
}

// TestIdleOpenerReplacesNothingNewer: two mounts open a write-once file with O_TRUNC, and only one writes. The other's
// later close emptied the file. Without a newer version, that close must still empty it.
func TestIdleOpenerReplacesNothingNewer(t *testing.T) {
	runInCluster(t, client.Options{}, nil, func(m *testFS) {
		truncate := func() *Handle {
			e, err := m.Lookup(m.ctx, Caller{PID: 1}, eggs.Root, "f")
			m.ok(err)
			_, err = m.Open(m.ctx, Caller{PID: 1}, e.ID, unix.O_WRONLY|unix.O_TRUNC)
			m.fails("the first OPEN", err, eggs.Stale)
			e, err = m.Lookup(m.ctx, Caller{PID: 1}, eggs.Root, "f")
			m.ok(err)
			h, err := m.Open(m.ctx, Caller{PID: 1}, e.ID, unix.O_WRONLY|unix.O_TRUNC)
			m.ok(err)
			return h
		}
		m.putElsewhere("f", "old")
		idle := truncate()
		m.putElsewhere("f", "result")
		m.closeFile(idle)
		m.has("f", "result")
		m.closeFile(truncate())
		m.has("f", "")
	})
}
