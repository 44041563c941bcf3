package vfs

import (
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/acl"
)

// TestWideningKeepsRemovedContentPrivate: a program removed private content from an open file and then shared the file.
// Until the close, other mounts showed the old content with the new permissions, and so did past times afterwards.
func TestWideningKeepsRemovedContentPrivate(t *testing.T) {
	shared := acl.ACL{
		{Tag: acl.Owner, Rights: 6},
		{Tag: acl.User, Rights: 4, ID: 7},
		{Tag: acl.OwningGroup},
		{Tag: acl.Mask, Rights: 4},
		{Tag: acl.Other},
	}
	setAttr := func(s client.SetAttr) func(*testFS, eggs.InodeID) error {
		return func(m *testFS, node eggs.InodeID) error {
			_, err := m.SetAttr(Caller{}, node, nil, nil, s)
			return err
		}
	}
	for name, share := range map[string]func(*testFS, eggs.InodeID) error{
		"chmod": setAttr(client.SetAttr{Mode: new(uint32(0o644))}),
		"chown": setAttr(client.SetAttr{UID: new(uint32(7))}),
		"ACL":   func(m *testFS, node eggs.InodeID) error { return m.SetACL(Caller{}, node, acl.Access, shared.Encode()) },
	} {
		for _, c := range []struct {
			says    string
			flags   uint32
			visible string // after the change of permissions
		}{
			{"a replacement stays invisible", unix.O_WRONLY | unix.O_TRUNC, "secret"},
			{"a change in place is published", unix.O_WRONLY, "public"},
		} {
			t.Run(name+"/"+c.says, func(t *testing.T) {
				runChangeable(t, func(m *testFS) {
					m.putElsewhere("f", "secret")
					old, err := m.other.Lookup(m.ctx, eggs.Root, "f")
					m.ok(err)
					private, err := m.other.SetAttr(m.ctx, old.Target, client.SetAttr{Mode: new(uint32(0o600))})
					m.ok(err)
					h := m.open("f", c.flags)
					m.writeAt(h, 0, "public")
					m.ok(share(m, h.node))
					m.published("f", c.visible)
					m.closeFile(h)
					m.published("f", "public")
					was, err := m.other.Stat(m.ctx, old.Target)
					m.ok(err)
					now, err := m.other.Lookup(m.ctx, eggs.Root, "f")
					m.ok(err)
					if grantsMore(&was, &private) || !grantsMore(now.Attr, &private) {
						t.Errorf("the old content has %+v, the new one %+v", was, now.Attr)
					}
				})
			})
		}
	}
}

// TestDeferredModeYieldsToLaterChmod: a mode that waits for the publish must not undo another mount's later chmod(2).
func TestDeferredModeYieldsToLaterChmod(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeAt(h, 0, "new")
		_, err := m.SetAttr(Caller{}, h.node, nil, nil, client.SetAttr{Mode: new(uint32(0o666))})
		m.ok(err)
		_, err = m.other.SetAttr(m.ctx, h.node, client.SetAttr{Mode: new(uint32(0o600))})
		m.ok(err)
		m.closeFile(h)
		if a, err := m.other.Walk(m.ctx, "/f"); err != nil || a.Mode != 0o600 {
			t.Errorf("the mode is %o: %v", a.Mode, err)
		}
	})
}
