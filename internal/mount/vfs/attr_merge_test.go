package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestAttrOfFileCreatedTwice: a new file of mode 0640 never gets a less restrictive mode from one that another mount
// has created under its name.
func TestAttrOfFileCreatedTwice(t *testing.T) {
	for _, c := range []struct {
		flags, theirMode, theirUID uint32
		mode, uid                  uint32
	}{
		{unix.O_WRONLY, 0o666, 5, 0o640, 0},
		{unix.O_WRONLY, 0o600, 0, 0o600, 0},
		{toAppend, 0o604, 5, 0o600, 5},
	} {
		runChangeable(t, func(m *testFS) {
			m.withoutLeases()
			_, h, err := m.Create(m.ctx, Caller{}, eggs.Root, "f", c.flags, 0o640)
			m.ok(err)
			defer h.Release()
			m.ok(h.Write(Caller{}, []byte("secret"), 0, c.flags, false))
			w, err := m.other.Create(m.ctx, eggs.Root, "f", client.CreateOptions{Mode: c.theirMode, UID: c.theirUID})
			m.ok(err)
			_, err = w.Close(m.ctx)
			m.ok(err)
			m.ok(h.Flush(Caller{}, 0))
			m.published("f", "secret")
			e, err := m.other.Lookup(m.ctx, eggs.Root, "f")
			m.ok(err)
			if e.Attr.Mode != c.mode || e.Attr.UID != c.uid {
				m.t.Errorf("%+v: mode %o, owner %d", c, e.Attr.Mode, e.Attr.UID)
			}
		})
	}
}
