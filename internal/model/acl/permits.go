package acl

import "slices"

// Grants are the permissions of an inode for users other than its owner.
type Grants struct {
	Mode uint32 // as programs see it
	GID  uint32
	ACL  ACL // the access ACL; may be nil
}

// WithoutACL returns what applies where ACLs are not checked.
func (g Grants) WithoutACL() Grants { return Grants{Mode: g.ACL.StoredMode(g.Mode), GID: g.GID} }

// Credentials say who asks for access.
type Credentials struct {
	UID, GID uint32
	// Groups returns the supplementary groups. If they are unknown, the user gets only what all groups would allow.
	Groups func() (groups []uint32, known bool)
}

// The rights of an Entry. Execute is also the right to search a directory.
const (
	Execute = 1
	Write   = 2
	Read    = 4
)

// Permits is Linux's check of some rights to an inode. Of capabilities it knows only root's.
func (g Grants) Permits(owner uint32, c Credentials, want uint32) bool {
	has := func(rights uint32) bool { return rights&want == want }
	if c.UID == 0 || c.UID == owner {
		return c.UID == 0 || has(g.Mode>>6)
	}
	var granted, denied []uint32 // groups
	for _, e := range g.entries() {
		switch {
		case e.Tag == User && e.ID == c.UID:
			return has(e.Rights)
		case e.Tag == Group && has(e.Rights):
			granted = append(granted, e.ID)
		case e.Tag == Group:
			denied = append(denied, e.ID)
		}
	}
	others := has(g.Mode)
	if slices.Contains(granted, c.GID) || others && len(denied) == 0 {
		return true
	}
	groups, known := c.Groups()
	isMember := func(gid uint32) bool { return gid == c.GID || slices.Contains(groups, gid) }
	return slices.ContainsFunc(granted, isMember) || others && known && !slices.ContainsFunc(denied, isMember)
}

// entries returns the named users and the groups, with their rights under the mask. The owning group is among them.
func (g Grants) entries() (named []Entry) {
	mask, l := g.Mode>>3&7, g.ACL
	if l == nil || mask == 0 { // Linux ignores an ACL with an empty mask
		l = ACL{{Tag: OwningGroup, Rights: 7}}
	}
	for _, e := range l {
		if e.Tag == OwningGroup {
			e.Tag, e.ID = Group, g.GID
		}
		if e.named() {
			named = append(named, Entry{e.Tag, e.Rights & mask, e.ID})
		}
	}
	return named
}
