package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestChangeByNonMember: a set-group-id bit without group execute permission survived the changes of a user outside the
// file's group. Clearing it is no chmod(2), and must not undo that of another mount.
func TestChangeByNonMember(t *testing.T) {
	for name, change := range map[string]func(*testFS, *Handle, Caller){
		"write": func(m *testFS, h *Handle, c Caller) { m.ok(h.Write(c, []byte("y"), 0, unix.O_RDWR, false)) },
		"zero":  func(m *testFS, h *Handle, c Caller) { m.ok(h.Allocate(c, unix.FALLOC_FL_ZERO_RANGE, 0, 1)) },
		"truncate": func(m *testFS, h *Handle, c Caller) {
			_, err := m.SetAttr(c, h.node, h, new(uint64(1)), client.SetAttr{})
			m.ok(err)
		},
	} {
		for _, c := range []struct{ gid, chmod, want uint32 }{{7, 0, 0o2666}, {8, 0, 0o666}, {8, 0o600, 0o600}} {
			runChangeable(t, func(m *testFS) {
				id := m.appendLine("f", "content")
				_, err := m.other.SetAttr(m.ctx, id, client.SetAttr{Mode: new(uint32(0o2666)), GID: new(uint32(7))})
				m.ok(err)
				h := m.open("f", unix.O_RDWR)
				defer h.Release()
				change(m, h, Caller{UID: 5, GID: c.gid, ClearSetID: true})
				if c.chmod != 0 {
					_, err = m.other.SetAttr(m.ctx, id, client.SetAttr{Mode: &c.chmod})
					m.ok(err)
				}
				m.ok(h.Flush(Caller{}, 0))
				e, err := m.other.Lookup(m.ctx, eggs.Root, "f")
				m.ok(err)
				if e.Attr.Mode != c.want {
					t.Errorf("%s by group %d: mode %o, want %o", name, c.gid, e.Attr.Mode, c.want)
				}
			})
		}
	}
}
