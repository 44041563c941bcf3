package vfs

import (
	"context"
	"io"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/nodes"
	"eggsfs/internal/mount/procfs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

const toAppend = unix.O_WRONLY | unix.O_APPEND

// testFS is an FS on a cluster in memory, without a kernel. Its callers are in another pid namespace.
type testFS struct {
	*FS
	t       *testing.T
	backend *memcluster.Hooked // the FS's client, which a test may wrap
	*testCluster
}

type noKernel struct{}

func (noKernel) InvalidatePages(eggs.InodeID)               {}
func (noKernel) InvalidateRange(eggs.InodeID, int64, int64) {}
func (noKernel) InvalidateTimes(eggs.InodeID)               {}
func (noKernel) InvalidateName(eggs.InodeID, string)        {}
func (noKernel) StorePage(eggs.InodeID, int64, []byte)      {}

// blind answers as /proc does for another pid namespace, but knows that nothing is mapped.
type blind struct{ *procfs.Inspector }

func (blind) MappedInodes(uint32) (map[uint64]bool, bool) { return map[uint64]bool{}, true }

func (blind) Mapped([]uint32, uint64) bool          { return false }
func (blind) WriteSize(uint32) int64                { return 0 }
func (blind) Forks() uint64                         { return 0 }
func (blind) ParentOf(uint32) uint32                { return 0 }
func (blind) ProcessOf(thread uint32) uint32        { return thread }
func (blind) Inspect(procfs.Close) procfs.CloseInfo { return procfs.CloseInfo{By: procfs.ByWriter} }

// runChangeable runs a test on a fake clock, in a root directory whose files are changeable.
func runChangeable(t *testing.T, test func(*testFS)) {
	p := &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}
	runOnNodes(t, memcluster.Config{Nodes: 1, Disks: 6}, client.Options{}, p, test) // one node needs fewer connections
}

func (m *testFS) ok(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// open opens a file of the root, or creates it.
func (m *testFS) open(name string, flags uint32) (h *Handle) {
	m.t.Helper()
	e, err := m.Lookup(m.ctx, Caller{}, eggs.Root, name)
	if err == nil {
		h, err = m.openFound(dentry{eggs.Root, name}, e, flags)
	} else {
		_, h, err = m.Create(m.ctx, Caller{}, eggs.Root, name, flags, 0o644)
		if eggs.KindOf(err) == eggs.Stale { // another mount has created it, and the kernel tries again
			return m.open(name, flags)
		}
	}
	m.ok(err)
	return h
}

// openFound opens what a lookup has found. Like the kernel, it tries again if the caller needs a private node.
func (m *testFS) openFound(at dentry, e Entry, flags uint32) (*Handle, error) {
	h, err := m.Open(m.ctx, Caller{}, e.ID, flags)
	if err != errRetry {
		return h, err
	}
	e, err = m.Lookup(m.ctx, Caller{}, at.dir, at.name)
	m.ok(err)
	return m.Open(m.ctx, Caller{}, e.ID, flags)
}

func (m *testFS) append(h *Handle, s string) {
	m.t.Helper()
	m.ok(h.Write(Caller{}, []byte(s), 0, toAppend, false))
}

// appendLine opens a file, appends to it and closes it. It returns the node.
func (m *testFS) appendLine(name, line string) eggs.InodeID {
	m.t.Helper()
	h := m.open(name, toAppend)
	defer h.Release()
	m.append(h, line)
	m.ok(h.Flush(Caller{}, 0))
	return h.node
}

func (m *testFS) resizeNode(node eggs.InodeID, size uint64) error {
	_, err := m.SetAttr(Caller{}, node, nil, &size, client.SetAttr{})
	return err
}

// published checks what other mounts read.
func (m *testFS) published(name, want string) {
	m.t.Helper()
	e, err := m.other.Lookup(m.ctx, eggs.Root, name)
	m.ok(err)
	r, err := m.other.Open(m.ctx, e.Target)
	m.ok(err)
	if got, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size())); err != nil || string(got) != want {
		m.t.Fatalf("%s has %.100q, %v; want %.100q", name, got, err, want)
	}
}

// TestTruncateNeedsNoPages: the kernel writes no pages while it changes a file's size, so that it cannot drop a dirty
// one. The answer must not wait for that.
func TestTruncateNeedsNoPages(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.appendLine("f", "line\n")
		n := m.open("f", unix.O_RDONLY).inode
		answered := make(chan struct{})
		defer close(answered)
		m.Pages().Kernel = hookedKernel{invalidating: func() { <-answered }}
		n.pages.Outdated()
		m.ok(m.resizeNode(n.id, 2))
		m.published("f", "li")
	})
}

// A page of a listing that is read late must not give the kernel attributes for longer than their time-out.
func TestListedAttributesExpire(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		l, e := m.OpenDir(eggs.Root), &client.Entry{Target: eggs.Root, Attr: &client.Attr{ID: eggs.Root}}
		l.asked = time.Now().Add(-2 * time.Second)
		if _, ok := l.lookup(e); ok {
			m.t.Error("attributes of two seconds ago were given to the kernel")
		}
		l.asked = time.Now().Add(-time.Second / 2)
		if got, ok := l.lookup(e); !ok || got.NameTimeout != time.Second/2 || got.Timeout != time.Second/2 {
			m.t.Errorf("attributes of half a second ago are given for %v and %v", got.NameTimeout, got.Timeout)
		}
	})
}

// anticipating counts the files that were announced to it, and not read.
type anticipating struct {
	Backend
	announced, unread int
}

func (a *anticipating) AnticipateOpen(context.Context, eggs.InodeID) func() {
	a.announced++
	return func() { a.unread++ }
}

// TestAnticipateOnlyUncachedFiles: a file whose pages the kernel may have is not fetched at open(2), since no READ may
// follow.
func TestAnticipateOnlyUncachedFiles(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		a := &anticipating{Backend: m.backend}
		m.setBackend(a)
		node := m.appendLine("f", "text")
		want := func(when string, announced, unread int) {
			m.t.Helper()
			if a.announced != announced || a.unread != unread {
				m.t.Errorf("%s: %d files announced, %d unread", when, a.announced, a.unread)
			}
		}
		m.open("f", 0).Release()
		want("after it was written", 0, 0)
		m.Forget(node, 100)
		h := m.open("f", 0)
		_, view, err := h.Read(make([]byte, 4), 0)
		m.ok(err)
		view.Release()
		h.Release()
		m.open("f", 0).Release()
		want("after it was forgotten, and opened twice", 1, 0)
		m.Forget(node, 100)
		m.open("f", 0).Release()
		want("after an open without a read", 2, 1)
	})
}

// lostWriteBehind is a backend that has lost a change which it had acknowledged.
type lostWriteBehind struct{ Backend }

func (lostWriteBehind) Sync(context.Context) error { return eggs.IO }

// TestFsyncWaitsForWriteBehind: fsync(2) covers all earlier changes of the mount, also if it publishes nothing.
func TestFsyncWaitsForWriteBehind(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		m.setBackend(lostWriteBehind{m.backend})
		h := m.open("write-once", toAppend)
		defer h.Release()
		m.append(h, "unpublished")
		if err := h.Fsync(); eggs.KindOf(err) != eggs.IO {
			m.t.Errorf("fsync: %v, want the error of write-behind", err)
		}
	})
}

// TestLockOfOverwrittenVersion: a version that is overwritten between its lookup and its OPEN has the locks of its
// name. It had its own, so that two programs held one lock.
func TestLockOfOverwrittenVersion(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		overwrite := func(node eggs.InodeID) eggs.InodeID {
			time.Sleep(nodes.ConcurrentTime)
			if _, err := m.Open(m.ctx, Caller{}, node, unix.O_WRONLY|unix.O_TRUNC); eggs.KindOf(err) != eggs.Stale {
				m.t.Fatalf("first OPEN: %v, want Stale", err)
			}
			h := m.open("L", unix.O_WRONLY|unix.O_TRUNC)
			defer h.Release()
			m.append(h, "pid")
			m.ok(h.Flush(Caller{}, 0))
			return h.node
		}
		first := m.appendLine("L", "pid")
		holder := m.open("L", unix.O_RDONLY)
		if errno := holder.Lock(nil, Lock{Owner: 1, Write: true, Flock: true}, false); errno != nil {
			m.t.Fatal(errno)
		}
		second := overwrite(first)
		overwrite(second)
		late, err := m.Open(m.ctx, Caller{}, second, unix.O_RDWR)
		m.ok(err)
		if errno := late.Lock(nil, Lock{Owner: 2, Write: true, Flock: true}, false); errno != unix.EAGAIN {
			m.t.Errorf("the second lock: %v, want EAGAIN", errno)
		}
	})
}

// TestOverwriteBeforeRelease: readers get the published version of a file that is overwritten under its own node, also
// if the RELEASE of the handle that created it comes late. They got the unpublished content.
func TestOverwriteBeforeRelease(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.ok(m.backend.SetPolicy(m.ctx, eggs.Root, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
		creator := m.open("f", toAppend)
		m.append(creator, "old")
		m.ok(creator.Flush(Caller{}, 0))
		if _, err := m.Open(m.ctx, Caller{}, creator.node, toAppend|unix.O_TRUNC); eggs.KindOf(err) != eggs.Stale {
			m.t.Fatalf("first OPEN: %v, want Stale", err)
		}
		m.open("f", toAppend|unix.O_TRUNC)
		m.append(m.open("f", toAppend|unix.O_TRUNC), "new") // a concurrent caller gets the old node
		creator.Release()
		if got := m.open("f", unix.O_RDONLY).Published(); got != creator.node {
			m.t.Errorf("a reader gets version %v, want %v", got, creator.node)
		}
	})
}
