package eggsfs_test

import (
	"bytes"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/model/acl"
)

// The group bits of a file with an ACL are its mask. A copy with that mode alone would be open to the owning group.
func TestCopyKeepsTheACL(t *testing.T) {
	fsys, c := cluster(t)
	stat := func(name string) *client.Attr {
		t.Helper()
		info, err := fsys.Stat(name)
		must(t, err)
		return info.Sys().(*client.Attr)
	}
	shared := acl.ACL{
		{Tag: acl.Owner, Rights: 6},
		{Tag: acl.User, Rights: 6, ID: 7},
		{Tag: acl.OwningGroup},
		{Tag: acl.Mask, Rights: 6},
		{Tag: acl.Other},
	}.Encode()
	must(t, fsys.WriteFile("a", []byte("secret"), 0o600), fsys.WriteFile("old", nil, 0o640))
	must(t, c.SetXattr(t.Context(), stat("a").ID, client.AccessACL, shared, false, false))
	must(t, fsys.Copy("a", "new"), fsys.Copy("a", "old"))
	if a := stat("new"); a.Mode != 0o660 || !bytes.Equal(a.Xattrs[client.AccessACL], shared) {
		t.Errorf("the copy has the mode %o and %v", a.Mode, a.Xattrs)
	}
	if a := stat("old"); a.Mode != 0o640 || a.Xattrs[client.AccessACL] != nil {
		t.Errorf("the replaced file has the mode %o and %v", a.Mode, a.Xattrs)
	}
}
