package node

import (
	"fmt"
	"slices"

	"eggsfs/internal/blockstore/disk"
)

// readDiskIDs returns the ids of the disks at some paths, by path. It leaves out directories without a readable
// identity and disks of other clusters: opening them reports why.
func (id *identity) readDiskIDs(paths []string) map[string]string {
	found := map[string]string{}
	for _, path := range paths {
		if d, err := disk.ReadIdentity(path); err == nil && id.owns(d) {
			found[path] = d.Disk.String()
		}
	}
	return found
}

// owns reports whether a disk may be served in this node's cluster.
func (id *identity) owns(d disk.Identity) bool { return d.Cluster == 0 || d.Cluster == id.cluster() }

func (id *identity) diskPaths() (paths []string) {
	for _, d := range id.Disks {
		paths = append(paths, d.Path)
	}
	return paths
}

// matchDisks records which disk is at which path, given the ids that were found by path. A disk that was displaced is
// expected at the path that the other one came from, so an empty mount point is never formatted in its place. It
// reports whether anything changed.
func (n *Node) matchDisks(id *identity, found map[string]string) (changed bool) {
	disks, absent := slices.Clone(id.Disks), slices.Clone(id.Absent)
	for i := range disks {
		d, here := &disks[i], found[disks[i].Path]
		if here == "" || here == d.ID {
			continue
		}
		isHere := func(x diskIdentity) bool { return x.ID == here }
		j := slices.IndexFunc(disks, isHere)
		if j >= 0 && found[disks[j].Path] == here {
			continue // a copy; the disk at the remembered path is served
		}
		changed = true
		if j >= 0 {
			n.reportMovedDisk(id.Disks, *d, here)
			other := &disks[j]
			d.ID, other.ID = other.ID, d.ID
			d.Retired, other.Retired = other.Retired, d.Retired
			d.Vacated, other.Vacated = false, other.ID == ""
			continue
		}
		absent = slices.DeleteFunc(absent, isHere)
		if d.ID != "" && !d.Retired {
			absent = append(absent, *d)
			n.events.add("warn", fmt.Sprintf("disk %s is at %s, where disk %s was", here, d.Path, d.ID))
		}
		d.ID, d.Retired, d.Vacated = here, false, false
	}
	id.Disks, id.Absent = disks, absent
	return changed
}

// reportMovedDisk logs that a disk of before is now at the path of to. The class is a setting of the path.
func (n *Node) reportMovedDisk(before []diskIdentity, to diskIdentity, disk string) {
	i := slices.IndexFunc(before, func(d diskIdentity) bool { return d.ID == disk })
	if i < 0 {
		return
	}
	level, text := "info", fmt.Sprintf("disk %s has moved from %s to %s", disk, before[i].Path, to.Path)
	if before[i].Class != to.Class {
		level, text = "warn", text+", which has another class in the settings"
	}
	n.events.add(level, text)
}
