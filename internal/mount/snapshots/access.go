package snapshots

import (
	"slices"

	"eggsfs/client"
	"eggsfs/internal/model/acl"
)

// User is who looks a snapshot up.
type User struct {
	UID, GID uint32
	// Groups returns the supplementary groups. If they are unknown, the user gets only what all groups would allow.
	Groups func() (groups []uint32, known bool)
}

// maySearch is the kernel's check of the execute permission of a directory. Of capabilities it knows only root's.
func (u User) maySearch(dir *client.Attr, noACL bool) bool {
	mode, l := dir.Mode, acl.Of(dir.Xattrs, acl.Access)
	if noACL {
		mode = dir.ModeWithoutACL()
	}
	if u.UID == 0 || u.UID == dir.UID {
		return u.UID == 0 || mode&0o100 != 0
	}
	if noACL || l == nil || mode&0o070 == 0 { // Linux ignores an ACL with an empty mask
		l = acl.ACL{{Tag: acl.OwningGroup, Rights: 1}}
	}
	var granted, denied []uint32 // groups
	for _, e := range l {
		may := e.Rights&1 != 0 && mode&0o010 != 0
		if e.Tag == acl.OwningGroup {
			e.Tag, e.ID = acl.Group, dir.GID
		}
		switch {
		case e.Tag == acl.User && e.ID == u.UID:
			return may
		case e.Tag == acl.Group && may:
			granted = append(granted, e.ID)
		case e.Tag == acl.Group:
			denied = append(denied, e.ID)
		}
	}
	others := mode&0o001 != 0
	if slices.Contains(granted, u.GID) || others && len(denied) == 0 {
		return true
	}
	groups, known := u.Groups()
	isMember := func(gid uint32) bool { return gid == u.GID || slices.Contains(groups, gid) }
	return slices.ContainsFunc(granted, isMember) || others && known && !slices.ContainsFunc(denied, isMember)
}
