package vfs

import (
	"slices"

	"eggsfs/client"
	"eggsfs/internal/model/setid"
	"eggsfs/internal/mount/procfs"
)

// createOptions are the attributes of what a caller creates. The client applies what it inherits from its directory.
func createOptions(c Caller, mode uint32) client.CreateOptions {
	o := client.CreateOptions{Mode: mode & 0o7777, Umask: c.Umask, UID: c.UID, GID: c.GID}
	if mode&setid.Group != 0 { // the kernel has checked the caller too, but against its cached copy of the directory
		o.Groups = callerGroups{c.PID, c.UID}
	}
	return o
}

// callerGroups are the supplementary groups of a thread. It has none if they cannot be read.
type callerGroups struct{ thread, uid uint32 }

func (g callerGroups) Contains(gid uint32) bool {
	groups, _ := procfs.Groups(g.thread, g.uid)
	return slices.Contains(groups, gid)
}

// modeAfterChange is setid.Clear for a change by the caller.
func (c Caller) modeAfterChange(a *client.Attr) uint32 {
	return setid.ClearBy(setid.Creator{UID: c.UID, GID: c.GID, Groups: callerGroups{c.PID, c.UID}}, a.Mode, a.GID)
}

func (c Caller) inGroup(gid uint32) bool {
	return c.GID == gid || callerGroups{c.PID, c.UID}.Contains(gid)
}
