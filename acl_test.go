package eggsfs_test

import (
	"bytes"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/model/acl"
)

// TestDefaultACL: a new file inherits the default ACL. A file that is replaced keeps its own, or stays without one.
func TestDefaultACL(t *testing.T) {
	fsys, c := cluster(t)
	shared := acl.ACL{
		{Tag: acl.Owner, Rights: 7},
		{Tag: acl.User, Rights: 7, ID: 7},
		{Tag: acl.OwningGroup},
		{Tag: acl.Mask, Rights: 7},
		{Tag: acl.Other},
	}
	attr := func(name string) *client.Attr {
		info, err := fsys.Stat(name)
		must(t, err)
		return info.Sys().(*client.Attr)
	}
	must(t, fsys.Mkdir("d", 0o755), fsys.WriteFile("d/old", nil, 0o644))
	must(t, c.SetXattr(t.Context(), attr("d").ID, client.DefaultACL, shared.Encode(), false, false))
	for name, want := range map[string]acl.ACL{"d/old": nil, "d/new": shared.Chmod(0o660)} {
		w, err := fsys.Create(name)
		must(t, err)
		must(t, w.Close(), fsys.WriteFile(name, nil, 0o600), fsys.Copy("d/old", name))
		if a := attr(name); a.Mode != want.Mode(0o644) || !bytes.Equal(a.Xattrs[client.AccessACL], want.Encode()) {
			t.Errorf("%s has the mode %o and %v; want %v", name, a.Mode, acl.Of(a.Xattrs, acl.Access), want)
		}
	}
}
