package vfs

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/mount/pagecache"
)

// TestForgetKeepsKnownNode: a node shows its newest version until the kernel has forgotten every lookup. Lookups that
// found an open file were not counted, so that a partial FORGET made the node show its first version again.
func TestForgetKeepsKnownNode(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("log", toAppend)
		m.append(h, "one\n")
		m.ok(h.Fsync())
		m.append(h, "two\n")
		_, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "log")
		m.ok(err)
		m.ok(h.Flush(Caller{}, 0))
		h.Release()

		m.Forget(h.node, 1)
		if a, err := m.GetAttr(m.ctx, h.node, false); err != nil || a.Size != 8 {
			m.t.Errorf("with one lookup left: size %d, %v; want 8", a.Size, err)
		}
		m.Forget(h.node, 1)
		if n := len(m.inodes.byNode); n != 0 {
			m.t.Errorf("%d records are left after the last FORGET", n)
		}
	})
}

// hookedKernel calls a function while it invalidates pages.
type hookedKernel struct {
	noKernel
	invalidating func()
}

func (k hookedKernel) InvalidatePages(eggs.InodeID) { k.invalidating() }

// TestRecordOutlivesInvalidation: an open(2) finds the record of a node whose pages are being dropped, and so waits for
// that. It would otherwise keep the pages of a change that was lost.
func TestRecordOutlivesInvalidation(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		h := m.open("log", toAppend)
		m.ok(h.Flush(Caller{}, 0))
		n := m.inodes.recordOf(h.node)
		m.Pages().Kernel = hookedKernel{invalidating: h.Release}
		n.pages.Outdated()
		n.pages.Settle(pagecache.Open)
		if len(m.inodes.all()) != 0 || m.inodes.recordOf(h.node) != n {
			m.t.Errorf("%d open files and record %p, want 0 and %p", len(m.inodes.all()), m.inodes.recordOf(h.node), n)
		}
	})
}

// TestForgetOfEarlierLookup: the FORGET of a lookup from before the file's first change may arrive after the lookup
// that found the next version. It deleted the record, so that the node showed the first version again.
func TestForgetOfEarlierLookup(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		other := m.second()
		for _, line := range []string{"one\n", "two\n"} {
			other.appendLine("log", line)
			_, err := m.Lookup(m.ctx, Caller{}, eggs.Root, "log")
			m.ok(err)
		}
		node := other.appendLine("log", "")
		m.Forget(node, 1)
		if a, err := m.GetAttr(m.ctx, node, false); err != nil || a.Size != 8 {
			m.t.Errorf("size %d, %v; want 8", a.Size, err)
		}
	})
}

// recordOf returns the record of a node, or nil.
func (t *inodeTable) recordOf(node eggs.InodeID) *inode {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byNode[node]
}
