package node

import (
	"fmt"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// backupsName is the directory for the default backups on a data disk.
const backupsName = "backups"

// backupDisks returns the disks that take data, and would survive the loss of the data directory's drives.
func (n *Node) backupDisks(data disk.Backing) (all []backup.Disk) {
	for _, d := range n.blocks.Disks() {
		if n.takesBackups(d) && n.blocks.Backing(eggs.DiskID(d.Id)).Independent(data) {
			all = append(all, backup.Disk{
				Dir:   filepath.Join(d.Path, backupsName),
				Space: func() (capacity, free uint64, err error) { return n.backupSpace(d) },
			})
		}
	}
	return all
}

func (n *Node) takesBackups(d *wire.DiskStatus) bool {
	f := clusterfacts.Disk(n.router.Facts(), d.Id)
	works := d.Id != 0 && d.Error == "" && d.ReadOnly == "" && d.HungNs == 0
	return works && !f.GetRetired() && !f.GetDraining() && !f.GetNoWrite()
}

// backupSpace implements backup.Disk.Space. It reads the disk's identity, because the node notices an unmount only
// after seconds: a directory in a bare mount point or on a new disk would keep the node from formatting it.
func (n *Node) backupSpace(d *wire.DiskStatus) (capacity, free uint64, err error) {
	usable := func(now *wire.DiskStatus) bool { return now.Id == d.Id && n.takesBackups(now) }
	found, err := disk.ReadIdentity(d.Path)
	if err != nil {
		return 0, 0, err
	}
	if uint64(found.Disk) != d.Id || !slices.ContainsFunc(n.blocks.Disks(), usable) {
		return 0, 0, fmt.Errorf("disk %s takes no data any more", d.Path)
	}
	space, err := disk.SpaceAt(d.Path)
	return space.Capacity, space.Free - min(space.Free, n.cfg.Reserve), err
}

// backupTurn implements backup.Scheduler.Turn. It assumes that every member with disks makes backups.
func (n *Node) backupTurn() (place, nodes int) {
	for _, f := range n.router.Facts().GetNodes() {
		if f.Removed || f.Roles&RoleBlock == 0 {
			continue
		}
		nodes++
		if f.Id < uint64(n.id) {
			place++
		}
	}
	return place, nodes
}
