package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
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
		second, third := m.open("f", unix.O_WRONLY), m.open("f", unix.O_WRONLY)
		m.fails("write", second.Write(Caller{}, []byte("x"), 0, unix.O_WRONLY, false), eggs.ReadOnly)
		first.Release()
		m.fails("write after RELEASE", second.Write(Caller{}, []byte("x"), 0, unix.O_WRONLY, false), eggs.ReadOnly)
		m.closeFile(second)
		m.truncateTo(third, 0)
		m.writeAt(third, 0, "new")
		m.closeFile(third)
		m.published("f", "new")
	})
}

// TestTruncateAfterRefusedWrite: scp(1) truncates a file to the bytes that it could write. That emptied the file.
func TestTruncateAfterRefusedWrite(t *testing.T) {
	for name, atOpen := range map[string]string{"a finished file": "old", "a file that another mount fills": ""} {
		t.Run(name, func(t *testing.T) {
			runTwo(t, false, func(a, b *testFS) {
				a.putElsewhere("f", atOpen)
				h := a.open("f", unix.O_WRONLY)
				if atOpen == "" {
					b.appendLine("f", "old")
				}
				a.fails("write", tryWrite(h, 0, 3), eggs.ReadOnly)
				_, err := a.SetAttr(Caller{}, h.node, h, new(uint64), client.SetAttr{})
				a.fails("ftruncate", err, eggs.ReadOnly)
				a.closeFile(h)
				a.has("f", "old")
			})
		})
	}
}

// TestRenameBetweenOpens: a writer has used the kernel's retry to get its twin. It must still follow a rename.
func TestRenameBetweenOpens(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.putElsewhere("f", "old")
		c := Caller{PID: 1}
		_, err := a.Open(a.ctx, c, a.lookupInRoot(c, "f").ID, unix.O_WRONLY)
		a.fails("the first OPEN", err, eggs.Stale)
		twin := a.lookupInRoot(c, "f").ID
		b.ok(b.Rename(b.ctx, Caller{}, eggs.Root, "f", eggs.Root, "g", 0))
		h, err := a.Open(a.ctx, c, twin, unix.O_WRONLY)
		a.ok(err)
		a.truncateTo(h, 0)
		a.writeAt(h, 0, "new")
		a.closeFile(h)
		a.has("g", "new")
	})
}
