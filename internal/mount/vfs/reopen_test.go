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

// TestRestoreBesideOpenOverwrite: an empty file is filled under its own node, and is then restored under another name.
// While a descriptor kept that node, reads and writes of the restored file went to the filled one.
func TestRestoreBesideOpenOverwrite(t *testing.T) {
	runTwo(t, false, func(a, _ *testFS) {
		a.putElsewhere("f", "")
		h := a.open("f", unix.O_WRONLY)
		a.writeAt(h, 0, "filled")
		a.ok(h.Flush(Caller{}, 0))
		a.ok(a.other.Undelete(a.ctx, eggs.Root, a.versions("f")[0], "g", false))
		reader := a.open("g", unix.O_RDONLY)
		a.reads(reader, "")
		a.closeFile(reader)
		writer := a.open("g", unix.O_WRONLY|unix.O_TRUNC)
		a.writeAt(writer, 0, "restored")
		a.closeFile(writer)
		h.Release()
		a.has("f", "filled")
		a.has("g", "restored")
	})
}

// TestOverwriteAfterRestore: the same for the twin of a finished file, which the restored file's writers joined.
func TestOverwriteAfterRestore(t *testing.T) {
	runTwo(t, false, func(a, _ *testFS) {
		overwrite := func(c Caller, name, content string) *Handle {
			_, err := a.Open(a.ctx, c, a.lookupInRoot(c, name).ID, unix.O_WRONLY)
			a.fails("the first OPEN", err, eggs.Stale)
			h, err := a.Open(a.ctx, c, a.lookupInRoot(c, name).ID, unix.O_WRONLY)
			a.ok(err)
			a.truncateTo(h, 0)
			a.writeAt(h, 0, content)
			a.ok(h.Flush(c, 0))
			return h
		}
		a.putElsewhere("f", "old")
		first := overwrite(Caller{PID: 1}, "f", "first")
		a.ok(a.other.Undelete(a.ctx, eggs.Root, a.versions("f")[0], "g", false))
		overwrite(Caller{PID: 2}, "g", "second").Release()
		first.Release()
		a.has("f", "first")
		a.has("g", "second")
	})
}

// TestLookupAfterFailedRetry: the second lookup of an open(2) with O_TRUNC failed. The thread's next calls found the
// draft instead of the file, and so read and changed a replaced version.
func TestLookupAfterFailedRetry(t *testing.T) {
	runTwo(t, false, func(a, _ *testFS) {
		a.putElsewhere("f", "old")
		c := Caller{PID: 1}
		_, err := a.Open(a.ctx, c, a.lookupInRoot(c, "f").ID, unix.O_WRONLY|unix.O_TRUNC)
		a.fails("the first OPEN", err, eggs.Stale)
		_, err = a.Lookup(a.ctx, c, eggs.Root, "moved directory")
		a.fails("the second walk", err, eggs.NotExist)
		a.putElsewhere("f", "newer")
		h, err := a.Open(a.ctx, c, a.lookupInRoot(c, "f").ID, unix.O_RDONLY)
		a.ok(err)
		a.reads(h, "newer")
		a.closeFile(h)
	})
}
