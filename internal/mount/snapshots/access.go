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

// Right is a permission, as its bit for others in a mode.
type Right uint32

// The rights that a snapshot needs. Execute is also the right to search a directory.
const (
	Execute Right = 1
	Read    Right = 4
)

// may is the kernel's check of a permission. Of capabilities it knows only root's.
func (u User) may(a *client.Attr, want Right, noACL bool) bool {
	bit := uint32(want)
	mode, l := a.Mode, acl.Of(a.Xattrs, acl.Access)
	if noACL {
		mode = a.ModeWithoutACL()
	}
	if u.UID == 0 || u.UID == a.UID {
		return u.UID == 0 || mode&(bit<<6) != 0
	}
	if noACL || l == nil || mode&0o070 == 0 { // Linux ignores an ACL with an empty mask
		l = acl.ACL{{Tag: acl.OwningGroup, Rights: 7}}
	}
	var granted, denied []uint32 // groups
	for _, e := range l {
		may := uint32(e.Rights)&bit != 0 && mode&(bit<<3) != 0
		if e.Tag == acl.OwningGroup {
			e.Tag, e.ID = acl.Group, a.GID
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
	others := mode&bit != 0
	if slices.Contains(granted, u.GID) || others && len(denied) == 0 {
		return true
	}
	groups, known := u.Groups()
	isMember := func(gid uint32) bool { return gid == u.GID || slices.Contains(groups, gid) }
	return slices.ContainsFunc(granted, isMember) || others && known && !slices.ContainsFunc(denied, isMember)
}
