package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// rememberRetired writes into node.json which disks of this node are retired. The next start needs that before it can
// ask other nodes.
func (n *Node) rememberRetired(facts *wire.Facts) {
	n.mu.Lock()
	defer n.mu.Unlock()
	changed := false
	for i := range n.identity.Disks {
		d := &n.identity.Disks[i]
		id, err := eggs.ParseNodeID(d.ID)
		if err != nil || d.Retired {
			continue
		}
		if f := clusterfacts.Disk(facts, uint64(id)); f != nil && f.Retired {
			d.Retired, changed = true, true
		}
	}
	if !changed {
		return
	}
	if err := n.identity.save(n.cfg.Data); err != nil {
		n.log.Warn("cannot remember which disks are retired", "err", err)
	}
}

// replaceRetiredDisks takes an empty disk at the path of a retired one for a new disk, which gets an id of its own. At
// every other path the disk must be the one that was there before.
func (n *Node) replaceRetiredDisks() {
	simulated, err := filepath.Abs(filepath.Join(n.cfg.Data, "blocks"))
	if err != nil {
		return
	}
	for i := range n.identity.Disks {
		d := &n.identity.Disks[i]
		if d.Retired && isEmptyDisk(d.Path, simulated) {
			n.events.add("info", fmt.Sprintf("an empty disk takes the place of disk %s, which is retired, at %s",
				d.ID, d.Path))
			*d = diskIdentity{Path: d.Path, Class: d.Class}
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

// onSystemDisk reports whether a path is on the same file system as "/", or can't be read.
func onSystemDisk(path string) bool {
	var here, system syscall.Stat_t
	return syscall.Stat(path, &here) != nil || syscall.Stat("/", &system) != nil || here.Dev == system.Dev
}
