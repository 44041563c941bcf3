package vfs

import (
	"io"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestReaderKeepsVersion: a reader follows appends, with or without O_APPEND, and keeps its version when another mount
// rewrites the file, also if it sees only an append after that. It used to get parts of both versions.
func TestReaderKeepsVersion(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		other := m.second()
		other.put("f", 0, 0, "a")
		first := m.open("f", unix.O_RDONLY)
		other.appendLine("f", "b")
		other.put("f", 0, 2, "c")
		m.reads(first, "abc")

		other.put("f", 0, 0, "A")
		other.appendLine("f", "d")
		m.Poll()
		m.reads(first, "abc")
		if _, err := m.Open(m.ctx, Caller{}, first.node, unix.O_RDWR); eggs.KindOf(err) != eggs.Stale {
			m.t.Fatalf("OPEN of the old node for writing: %v, want Stale", err)
		}
		second := m.open("f", unix.O_RDONLY)
		m.reads(second, "Abcd")
		m.put("f", 0, 1, "B") // readers on the writer's mount see its writes
		m.reads(second, "ABcd")
		m.reads(first, "abc")
		m.ok(m.OpenDir(eggs.Root).Read(m.ctx, AfterDotDot, func(e DirEntry) bool {
			if e != (DirEntry{"f", second.node, e.Attr, e.Offset}) {
				m.t.Errorf("the listing has %v, want the node %v", e, second.node)
			}
			return true
		}))

		other.put("f", unix.O_TRUNC, 0, "new")
		third := m.open("f", unix.O_RDONLY)
		m.reads(third, "new")
		m.reads(second, "ABcd")
		for _, h := range []*Handle{first, second, third} {
			h.Release()
		}
		if e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "f"); err != nil || e.ID != third.node {
			m.t.Errorf("after the last close the name has the node %v, %v; want %v", e.ID, err, third.node)
		}
		for _, h := range []*Handle{first, second, third} {
			m.Forget(h.node, 100)
		}
		if t := m.inodes; len(t.byNode)+len(t.known.byNode)+len(t.known.byName) != 0 {
			m.t.Errorf("after FORGET there are records: %v, %v", t.byNode, t.known.byNode)
		}
		if node := m.nodes.Of(first.node); node != first.node {
			m.t.Errorf("after FORGET the file has the node %v", node)
		}
	})
}

// TestForgetDuringLookup: the kernel forgets the node of the new version while a second lookup, which has just chosen
// it, is in progress. That lookup returned the old node, so a program that opened the name read the old version.
func TestForgetDuringLookup(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		other := m.second()
		other.put("f", 0, 0, "old")
		old := m.open("f", unix.O_RDONLY)
		other.put("f", 0, 0, "new")
		first, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "f")
		m.ok(err)
		found, err := m.other.Lookup(m.ctx, eggs.Root, "f")
		m.ok(err)
		m.Forget(first.ID, 1)
		if node, _ := m.inodes.show(found.Attr, dentry{}, dentry{}, 0); node != 0 {
			m.t.Errorf("the new version gets the node %v, and the old one is open as %v", node, old.node)
		}
		m.reads(m.open("f", unix.O_RDONLY), "new")
		m.reads(old, "old")
	})
}

// TestReaderOfEarlierRelease: versions without a lineage are compared, so that "tail -f" follows such a mount's log and
// a running program survives its copy.
func TestReaderOfEarlierRelease(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		old := strings.Repeat("o", 3*sampleBytes)
		m.put("f", 0, 0, old)
		h := m.open("f", unix.O_RDONLY)
		for _, content := range []string{old + "more", "O" + old[1:] + "more!", old + "MORE!"} {
			w, err := m.create(m.ctx, dentry{eggs.Root, "f"}, client.CreateOptions{})
			m.ok(err)
			w.Succeed(client.Succession{First: h.node})
			_, err = io.WriteString(w, content)
			m.ok(err)
			_, err = w.Close(m.ctx)
			m.ok(err)
			m.reads(h, old+"more")
		}

		// The name stays usable when the collector has removed the reader's version.
		m.second().appendLine("f", "")
		m.once("Read", func() error { return eggs.NotExist })
		m.reads(m.open("f", unix.O_RDONLY), old+"MORE!")
	})
}

// TestKeptVersionOutlivesCollector: a poll copies the version that readers keep.
func TestKeptVersionOutlivesCollector(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		other := m.second()
		other.put("f", 0, 0, "old")
		h := m.open("f", unix.O_RDONLY)
		other.put("f", 0, 0, "new")
		m.Poll()
		m.once("Read", func() error { return eggs.NotExist })
		m.reads(h, "old")
	})
}

// TestCreatedTwiceAndRenamed: a file that two mounts created at once keeps its node on the slower one when the other
// renames it. The new name had a second node, which did not show the first one's writes.
func TestCreatedTwiceAndRenamed(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("a", toAppend)
		m.second().appendLine("a", "one\n")
		m.append(h, "two\n")
		m.ok(h.Fsync())
		m.ok(m.other.Rename(m.ctx, eggs.Root, "a", eggs.Root, "b", false))
		m.append(h, "three\n")
		m.reads(m.open("b", unix.O_RDONLY), "one\ntwo\nthree\n")
	})
}

// TestReaderAfterRestore: an older version is restored, and outgrows the reader's before its mount looks. All of these
// versions have only added bytes, but the newest does not begin with the reader's.
func TestReaderAfterRestore(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		other := m.second()
		other.appendLine("f", "one\n")
		other.appendLine("f", "two\n")
		h := m.open("f", unix.O_RDONLY)
		m.ok(m.other.Undelete(m.ctx, eggs.Root, m.versions("f")[0], "f", true))
		other.appendLine("f", "another\n")
		m.reads(h, "one\ntwo\n")
		m.reads(m.open("f", unix.O_RDONLY), "one\nanother\n")
	})
}

// TestRestoredOverwrite: an unfinished version has the id of its writer's node. After an undelete, that mount still took
// the node for a replacement that had ended, and refused to open it.
func TestRestoredOverwrite(t *testing.T) {
	runTwo(t, false, func(a, b *testFS) {
		a.putElsewhere("f", "old")
		h := a.open("f", toCopy)
		a.writeAt(h, 0, "unfinished")
		b.closeFile(b.startCopy("f", "winner"))
		a.closeFile(h)
		a.ok(a.other.Restore(a.ctx, "/f", client.Restore{As: "g"}))
		a.reads(a.open("g", unix.O_RDONLY), "unfinished")
	})
}
