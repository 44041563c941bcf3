package snapshots

import (
	"testing"

	"eggsfs/client"
	"eggsfs/internal/model/acl"
)

// TestMaySearch checks the rules of acl(5) for the user 1 with the group 10. The directory's group is 20.
func TestMaySearch(t *testing.T) {
	withACL := func(e acl.Entry) acl.ACL {
		l := acl.ACL{{Tag: acl.Owner, Rights: 7}, e, {Tag: acl.OwningGroup}, {Tag: acl.Mask, Rights: 7}, {Tag: acl.Other}}
		if e.Tag == acl.Group {
			l[1], l[2] = l[2], l[1]
		}
		return l
	}
	user, group := withACL(acl.Entry{Tag: acl.User, Rights: 1, ID: 1}), withACL(acl.Entry{Tag: acl.Group, Rights: 1, ID: 30})
	for _, c := range []struct {
		says        string
		owner, mode uint32
		acl         acl.ACL
		groups      []uint32 // nil: unknown
		noACL, want bool
	}{
		{"the owner", 1, 0o100, nil, nil, false, true},
		{"the owner gets nothing of the others", 1, 0o677, nil, nil, false, false},
		{"anybody", 2, 0o711, nil, nil, false, true},
		{"a supplementary group", 2, 0o710, nil, []uint32{20}, false, true},
		{"another group", 2, 0o710, nil, []uint32{30}, false, false},
		{"an excluded group", 2, 0o701, nil, []uint32{20}, false, false},
		{"not in the excluded group", 2, 0o701, nil, []uint32{30}, false, true},
		{"perhaps in the excluded group", 2, 0o701, nil, nil, false, false},
		{"a named user", 2, 0o710, user, nil, false, true},
		{"a named user under the mask", 2, 0o761, user, []uint32{}, false, false},
		{"a named user without ACLs", 2, 0o710, user, []uint32{}, true, false},
		{"a named group", 2, 0o710, group, []uint32{20, 30}, false, true},
		{"the mask is not the group's right", 2, 0o710, group, []uint32{20}, false, false},
	} {
		dir := client.Attr{UID: c.owner, GID: 20, Mode: c.mode, Xattrs: acl.With(nil, acl.Access, c.acl)}
		u := User{1, 10, func() ([]uint32, bool) { return c.groups, c.groups != nil }}
		if got := u.may(&dir, acl.Execute, c.noACL); got != c.want {
			t.Errorf("%s: %t", c.says, got)
		}
	}
}
