package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// MarkRetired records which disks of this node are retired, and reports whether that changed. The next start needs it
// before it can ask other nodes.
func (id *Identity) MarkRetired(facts *wire.Facts) (changed bool) {
	for i := range id.Disks {
		d := &id.Disks[i]
		disk, err := eggs.ParseNodeID(d.ID)
		if err == nil && !d.Retired && clusterfacts.Disk(facts, uint64(disk)).GetRetired() {
			d.Retired, changed = true, true
		}
	}
	return changed
}

// ReplaceRetiredDisks takes an empty disk at the path of a retired one for a new disk, which gets an id of its own. At
// every other path the disk must be the one that was there before.
func (id *Identity) ReplaceRetiredDisks(event EventFunc) {
	simulated, err := filepath.Abs(filepath.Join(id.Data, "blocks"))
	if err != nil {
		return
	}
	for i := range id.Disks {
		d := &id.Disks[i]
		if d.Retired && isEmptyDisk(d.Path, simulated) {
			event("info", fmt.Sprintf("an empty disk takes the place of disk %s, which is retired, at %s",
				d.ID, d.Path))
			*d = Disk{Path: d.Path, Class: d.Class}
		}
	}
}

// isEmptyDisk reports whether path is an empty directory that may become a new disk. One on the system's disk may not,
// because it may be the mount point of a disk that is missing, unless it is a simulated disk.
func isEmptyDisk(path, simulated string) bool {
	names, err := os.ReadDir(path)
	if err != nil {
		return false
	}
	for _, x := range names {
		if x.Name() != "lost+found" {
			return false
		}
	}
	if strings.HasPrefix(path, simulated+string(filepath.Separator)) {
		return true
	}
	return !onSystemDisk(path)
}

// onSystemDisk reports whether a path is in the same file system or pool as "/", or can't be read.
func onSystemDisk(path string) bool {
	pool := disk.BackingOf(path).Pool
	return pool == 0 || isMissing(path) || pool == disk.BackingOf("/").Pool
}
