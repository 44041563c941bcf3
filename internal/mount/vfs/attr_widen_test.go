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
			says                  string
			changeable, truncates bool
			visible               string // after the change of permissions
		}{
			{"a replacement stays invisible", true, true, "secret"},
			{"so does that of a write-once file", false, true, "secret"},
			{"a change in place is published", true, false, "public"},
		} {
			t.Run(name+"/"+c.says, func(t *testing.T) {
				runInCluster(t, client.Options{}, filesTag(c.changeable), func(m *testFS) {
					m.putElsewhere("f", "secret")
					old, err := m.other.Lookup(m.ctx, eggs.Root, "f")
					m.ok(err)
					private, err := m.other.SetAttr(m.ctx, old.Target, client.SetAttr{Mode: new(uint32(0o600))})
					m.ok(err)
					h := m.open("f", unix.O_WRONLY)
					if c.truncates {
						_, err = m.SetAttr(Caller{}, h.node, h, new(uint64(0)), client.SetAttr{})
						m.ok(err)
					}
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

// TestRevocationIsNotDeferred: the visible version of a truncated file loses a group and an ACL at once.
func TestRevocationIsNotDeferred(t *testing.T) {
	runChangeable(t, func(m *testFS) {
		m.putElsewhere("f", "old")
		shared := acl.ACL{
			{Tag: acl.Owner, Rights: 6},
			{Tag: acl.User, Rights: 4, ID: 7},
			{Tag: acl.OwningGroup, Rights: 4},
			{Tag: acl.Mask, Rights: 4},
			{Tag: acl.Other},
		}
		old, err := m.other.Walk(m.ctx, "/f")
		m.ok(err)
		m.ok(m.other.SetXattr(m.ctx, old.ID, acl.Access, shared.Encode(), false, false))
		h := m.open("f", unix.O_WRONLY|unix.O_TRUNC)
		m.writeAt(h, 0, "new")
		has := func(mode uint32) {
			t.Helper()
			if a, err := m.other.Walk(m.ctx, "/f"); err != nil || a.Mode != mode || a.Xattrs[acl.Access] != nil {
				t.Errorf("the visible version has the mode %o and %v, %v; want %o and no ACL", a.Mode, a.Xattrs, err, mode)
			}
		}
		m.ok(m.SetACL(Caller{}, h.node, acl.Access, nil))
		has(0o640)
		_, err = m.SetAttr(Caller{}, h.node, nil, nil, client.SetAttr{GID: new(uint32(10))})
		m.ok(err)
		has(0o600)
		m.closeFile(h)
		has(0o640)
	})
}
