package vfs

import (
	"testing"

	"eggsfs/eggs"
)

// TestRemovedDirectoryHasNoLinks: fstat(2) of a removed or replaced directory showed st_nlink 2.
func TestRemovedDirectoryHasNoLinks(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		removed, replaced, moved := m.mkdir(eggs.Root, "a"), m.mkdir(eggs.Root, "b"), m.mkdir(eggs.Root, "c")
		m.ok(m.Rmdir(m.ctx, Caller{}, eggs.Root, "a"))
		m.ok(m.Rename(m.ctx, Caller{}, eggs.Root, "c", eggs.Root, "b", 0))
		for dir, want := range map[eggs.InodeID]bool{removed: true, replaced: true, moved: false, eggs.Root: false} {
			if a, err := m.GetAttr(m.ctx, dir, false); err != nil || a.Unlinked != want {
				t.Errorf("%v is unlinked: %t, %v; want %t", dir, a.Unlinked, err, want)
			}
		}
	})
}
