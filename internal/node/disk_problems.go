package node

import (
	"fmt"

	"eggsfs/client"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// readOnlyProblems reports the read-only disks that are not retired.
func readOnlyProblems(me string, st *wire.NodeStatus) (all []*wire.Problem) {
	for _, d := range st.Disks {
		if d.ReadOnly == "" || d.Error != "" || clusterfacts.Disk(st.Facts, d.Id).GetRetired() {
			continue
		}
		id, why := display.ShortID(d.Id), client.PlainCause(d.ReadOnly)
		all = append(all, &wire.Problem{
			Code: "disk-read-only", Subject: health.DiskSubject(d),
			What: fmt.Sprintf("disk %s (%s) of node %s is read-only: %s", d.Path, id, me, why),
			Doing: "its blocks are still read, but it takes no new ones and erases none; repair it and restart the " +
				"node, or run 'eggs disk drain " + id + "' and then 'eggs disk retire " + id + "'",
		})
	}
	return all
}

// inodeProblems reports the disks that have no free inodes, for which 'df' still shows free space.
func inodeProblems(me string, disks []*wire.DiskStatus) (all []*wire.Problem) {
	for _, d := range disks {
		if d.NoInodes {
			all = append(all, &wire.Problem{
				Code: "disk-no-inodes", Subject: health.DiskSubject(d),
				What:  fmt.Sprintf("disk %s of node %s is full: its file system has no free inodes", d.Path, me),
				Doing: "each large block needs an inode ('df -i'); enlarge the file system, remove files, or add disks",
			})
		}
	}
	return all
}
