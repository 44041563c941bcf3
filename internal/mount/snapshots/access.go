package snapshots

import (
	"eggsfs/client"
	"eggsfs/internal/model/acl"
)

// User is who uses a snapshot.
type User acl.Credentials

// may is the kernel's check of some rights of package acl. With noACL it checks only the mode.
func (u User) may(a *client.Attr, want uint32, noACL bool) bool {
	g := acl.Grants{Mode: a.Mode, GID: a.GID, ACL: acl.Of(a.Xattrs, acl.Access)}
	if noACL {
		g = g.WithoutACL()
	}
	return g.Permits(a.UID, acl.Credentials(u), want)
}
