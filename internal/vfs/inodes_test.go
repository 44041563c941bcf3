package vfs

import (
	"testing"

	"eggsfs/eggs"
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
