package vfs

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
)

// TestAttrOfFileCreatedTwice: a new file of mode 0640 never gets a less restrictive mode from one that another mount
// has created under its name. Two copies may be open at once. A log meets such a file only after an eviction.
func TestAttrOfFileCreatedTwice(t *testing.T) {
	for _, c := range []struct {
		flags, theirMode, theirUID uint32
		mode, uid                  uint32
	}{
		{toCopy, 0o666, 5, 0o640, 0},
		{toCopy, 0o600, 0, 0o600, 0},
		{toAppend, 0o604, 5, 0o600, 5},
	} {
		runTwo(t, true, func(m, other *testFS) {
			create := func(m *testFS, uid, flags, mode uint32, content string) *Handle {
				_, h, err := m.Create(m.ctx, Caller{UID: uid}, eggs.Root, "f", flags, mode)
				m.ok(err)
				m.ok(h.Write(Caller{UID: uid}, []byte(content), 0, flags, false))
				return h
			}
			var mine, theirs *Handle
			want := "secret"
			if c.flags == toCopy {
				theirs = create(other, c.theirUID, toCopy, c.theirMode, "theirs")
				mine = create(m, 0, toCopy, 0o640, "secret")
			} else {
				mine = create(m, 0, toAppend, 0o640, "secret")
				m.evictAndTell()
				theirs = create(other, c.theirUID, toCopy, c.theirMode, "theirs")
				want = "theirssecret"
			}
			other.closeFile(theirs)
			m.closeFile(mine)
			m.published("f", want)
			if a := m.storedAttr("f"); a.Mode != c.mode || a.UID != c.uid {
				m.t.Errorf("%+v: mode %o, owner %d", c, a.Mode, a.UID)
			}
		})
	}
}

// TestAttrOfUnrelatedFile: a gateway's put with If-Match has replaced a file that is being overwritten. The overwrite
// does not take that file's mode or owner, which would disclose the new content. It does take a restriction.
func TestAttrOfUnrelatedFile(t *testing.T) {
	for name, c := range map[string]struct {
		theirs client.CreateOptions
		mode   uint32
	}{
		"public":     {client.CreateOptions{Mode: 0o666}, 0o640},
		"foreign":    {client.CreateOptions{Mode: 0o640, UID: 5, GID: 7}, 0o640},
		"restricted": {client.CreateOptions{Mode: 0o600}, 0o600},
	} {
		runWriteOnce(t, func(m *testFS) {
			m.second().open("open", toCopy) // so that the shard has the lease, and no delegate
			m.putWith("f", "old", client.CreateOptions{Mode: 0o640})
			c.theirs.Replaces = m.storedAttr("f").ID
			h := m.startCopy("f", "secret")
			m.putWith("f", "other", c.theirs)
			m.closeFile(h)
			m.has("f", "secret")
			if a := m.storedAttr("f"); a.Mode != c.mode || a.UID != 0 || a.GID != 0 {
				t.Errorf("%s: mode %o and owner %d:%d, want %o and 0:0", name, a.Mode, a.UID, a.GID, c.mode)
			}
		})
	}
}
