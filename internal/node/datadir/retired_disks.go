package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// Replaceable reports whether a new disk may take the path, because the cluster no longer waits for the recorded one.
func (d Disk) Replaceable() bool { return d.Retired || d.Absent }

// MarkRetired records which disks of this node are retired or absent, and reports whether that changed. The next start
// needs it before it can ask other nodes.
func (id *Identity) MarkRetired(facts *wire.Facts) (changed bool) {
	for i := range id.Disks {
		d := &id.Disks[i]
		number, _ := eggs.ParseNodeID(d.ID)
		f := clusterfacts.Disk(facts, uint64(number))
		if f == nil || d.Retired {
			continue
		}
		absent := f.Absent || f.Node != uint64(id.NodeID())
		changed = changed || f.Retired || d.Absent != absent
		d.Retired, d.Absent = f.Retired, absent
	}
	return changed
}

// ReplaceRetiredDisks takes an empty disk at the path of a retired or absent one for a new disk, which gets an id of
// its own. At every other path the disk must be the one that was there before.
func (id *Identity) ReplaceRetiredDisks(event EventFunc) {
	simulated, err := filepath.Abs(filepath.Join(id.Data, "blocks"))
	if err != nil {
		return
	}
	for i := range id.Disks {
		d := &id.Disks[i]
		if d.Replaceable() && !d.unmounted(id.Data) && isEmptyDisk(d.Path, simulated) {
			event("info", fmt.Sprintf("an empty disk takes the place of disk %s at %s", d.ID, d.Path))
			*d = Disk{Path: d.Path, Class: d.Class, Added: d.Added, MountPoint: d.MountPoint}
		}
	}
}

// isEmptyDisk reports whether path is an empty directory that may become a new disk. One on the system's disk may not,
// because it may be the mount point of a disk that is missing, unless it is a simulated disk.
func isEmptyDisk(path, simulated string) bool {
	return isEmptyDir(path) && (strings.HasPrefix(path, simulated+string(filepath.Separator)) || !onSystemDisk(path))
}

func isEmptyDir(path string) bool {
	names, err := os.ReadDir(path)
	return err == nil && !slices.ContainsFunc(names, func(x os.DirEntry) bool { return x.Name() != "lost+found" })
}

// unmounted reports whether the path now leads to a file system above the one on which its disk was last served.
func (d Disk) unmounted(data string) bool {
	if _, own := below(data, d.Path); own {
		return false // the data directory may have moved
	}
	now := disk.BackingOf(d.Path).MountPoint
	_, within := below(strings.TrimSuffix(now, "/"), d.MountPoint)
	return within && now != d.MountPoint
}

// onSystemDisk reports whether a path is in the same file system or pool as "/", or can't be read.
func onSystemDisk(path string) bool {
	pool := disk.BackingOf(path).Pool
	return pool == 0 || isMissing(path) || pool == disk.BackingOf("/").Pool
}
