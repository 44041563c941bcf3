package vfs

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestReplacementReleasesDirectory: a write-once file is being overwritten, so only its writers see the new version.
// When another caller took the name away, the new version kept its registration, and the empty directory could not be
// removed.
func TestReplacementReleasesDirectory(t *testing.T) {
	rename := func(m *testFS, from eggs.InodeID, oldName string, to eggs.InodeID, newName string) {
		m.ok(m.Rename(m.ctx, Caller{}, from, oldName, to, newName, 0))
	}
	for _, c := range []struct {
		name    string
		empty   func(m *testFS, dir eggs.InodeID)
		content string // of g in the root, after the close
	}{
		{"unlink", func(m *testFS, dir eggs.InodeID) { m.ok(m.Unlink(Caller{}, dir, "f")) }, "other"},
		{"rename over it", func(m *testFS, dir eggs.InodeID) {
			rename(m, eggs.Root, "g", dir, "f")
			rename(m, dir, "f", eggs.Root, "g")
		}, "other"},
		{"rename it away", func(m *testFS, dir eggs.InodeID) { rename(m, dir, "f", eggs.Root, "g") }, "new"},
	} {
		t.Run(c.name, func(t *testing.T) {
			runInCluster(t, client.Options{}, &wire.Policies{}, func(m *testFS) {
				dir := m.makeDir(eggs.Root, "dir", 0)
				m.putElsewhere("g", "other")
				m.putElsewhere("f", "old")
				rename(m, eggs.Root, "f", dir, "f")
				open := func() (*Handle, error) {
					e, err := m.Lookup(m.ctx, Caller{}, dir, "f")
					m.ok(err)
					return m.Open(m.ctx, Caller{}, e.ID, unix.O_WRONLY|unix.O_TRUNC)
				}
				_, err := open()
				m.fails("the first OPEN", err, eggs.Stale)
				h, err := open()
				m.ok(err)
				defer h.Release()
				m.append(h, "new")
				c.empty(m, dir)
				m.ok(m.Rmdir(m.ctx, Caller{}, eggs.Root, "dir"))
				m.ok(h.Flush(Caller{}, 0))
				m.has("g", c.content)
			})
		})
	}
}

// makeDir makes a directory of empty files.
func (m *testFS) makeDir(parent eggs.InodeID, name string, files int) eggs.InodeID {
	m.t.Helper()
	dir, err := m.Mkdir(Caller{PID: 1}, parent, name, 0o755)
	m.ok(err)
	for i := range files {
		_, err := m.Mknod(Caller{PID: 1}, dir.ID, fmt.Sprint("f", i), 0o644, eggs.Special{})
		m.ok(err)
	}
	return dir.ID
}
