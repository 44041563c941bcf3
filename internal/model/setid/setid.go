// Package setid has the rules of Linux for the set-user-id and set-group-id bits: what a directory passes on, and when
// a file loses them. Clients apply them. Shards store any mode and owner.
package setid

// The bits of a mode.
const (
	User  = 0o4000
	Group = 0o2000

	groupExecute = 0o010
)

// Clear returns the mode of a file after a change of its owner, its group or its content. The set-group-id bit stays
// if the group may not execute the file, since it then grants nothing.
func Clear(mode uint32) uint32 {
	mode &^= User
	if mode&groupExecute != 0 {
		mode &^= Group
	}
	return mode
}

// ClearBy is Clear for a change by a known user, of a file whose group is gid. A user outside that group clears the
// set-group-id bit even if the group may not execute the file.
func ClearBy(c Creator, mode, gid uint32) uint32 {
	mode = Clear(mode)
	if mode&Group != 0 && !c.mayUse(gid) {
		mode &^= Group
	}
	return mode
}

// Parent is the directory in which an inode is created. The zero value passes on nothing.
type Parent struct{ Mode, GID uint32 }

// Creator is the user who creates an inode, or changes it.
type Creator struct {
	UID, GID uint32
	Groups   interface{ Contains(gid uint32) bool } // the supplementary ones; nil: none
}

// Inherit returns the mode and the group of a new inode. A set-group-id directory passes on its group, and to a
// directory also the bit. A program must not run with a group that its creator lacks, so such a file loses the bit.
func (p Parent) Inherit(c Creator, mode uint32, isDir bool) (_, gid uint32) {
	const runsWithGroup = Group | groupExecute
	switch {
	case p.Mode&Group == 0:
		return mode, c.GID
	case isDir:
		mode |= Group
	case mode&runsWithGroup == runsWithGroup && !c.mayUse(p.GID):
		mode &^= Group
	}
	return mode, p.GID
}

func (c Creator) mayUse(gid uint32) bool {
	return c.UID == 0 || c.GID == gid || c.Groups != nil && c.Groups.Contains(gid)
}
