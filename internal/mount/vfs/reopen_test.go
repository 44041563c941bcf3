package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// TestWriteBeforeRelease: the kernel sends RELEASE some time after close(2) has returned. A program that opened the
// write-once file meanwhile could modify it.
func TestWriteBeforeRelease(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.writeOnce()
		first := m.open("f", unix.O_WRONLY)
		m.writeAt(first, 0, "old")
		m.ok(first.Flush(Caller{}, 0))
		second := m.open("f", unix.O_WRONLY)
		m.fails("write", second.Write(Caller{}, []byte("x"), 0, unix.O_WRONLY, false), eggs.ReadOnly)
		first.Release()
		m.fails("write after RELEASE", second.Write(Caller{}, []byte("x"), 0, unix.O_WRONLY, false), eggs.ReadOnly)
		m.truncateTo(second, 0)
		m.writeAt(second, 0, "new")
		m.closeFile(second)
		m.published("f", "new")
	})
}
