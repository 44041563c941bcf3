package datadir

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// ReadDiskIDs returns the ids of the disks at some paths, by path. It leaves out directories without a readable
// identity and disks of other clusters: opening them reports why.
func (id *Identity) ReadDiskIDs(paths []string) map[string]string {
	found := map[string]string{}
	for _, path := range paths {
		if d, err := disk.ReadIdentity(path); err == nil && id.owns(d) {
			found[path] = d.Disk.String()
		}
	}
	return found
}

// owns reports whether a disk may be served in this node's cluster.
func (id *Identity) owns(d disk.Identity) bool { return d.Cluster == 0 || d.Cluster == id.ClusterID() }

// DiskPaths returns the paths of the configured disks.
func (id *Identity) DiskPaths() (paths []string) {
	for _, d := range id.Disks {
		paths = append(paths, d.Path)
	}
	return paths
}

// MatchDisks records which disk is at which path, given the ids that were found by path. A disk that was displaced is
// expected at the path that the other one came from, so an empty mount point is never formatted in its place. It
// reports whether anything changed.
func (id *Identity) MatchDisks(found map[string]string, event EventFunc) (changed bool) {
	disks, absent := slices.Clone(id.Disks), slices.Clone(id.Absent)
	for i := range disks {
		d, here := &disks[i], found[disks[i].Path]
		if here == "" || here == d.ID {
			continue
		}
		isHere := func(x Disk) bool { return x.ID == here }
		j := slices.IndexFunc(disks, isHere)
		if j >= 0 && found[disks[j].Path] == here {
			continue // a copy; the disk at the remembered path is served
		}
		changed = true
		if j >= 0 {
			reportMovedDisk(id.Disks, *d, here, event)
			other := &disks[j]
			d.ID, other.ID = other.ID, d.ID
			d.Retired, other.Retired = other.Retired, d.Retired
			d.Absent, other.Absent = other.Absent, d.Absent
			d.Vacated, other.Vacated = false, other.ID == ""
			continue
		}
		absent = slices.DeleteFunc(absent, isHere)
		if d.ID != "" && !d.Retired {
			absent = append(absent, *d)
			event("warn", fmt.Sprintf("disk %s is at %s, where disk %s was", here, d.Path, d.ID))
		}
		d.ID, d.Retired, d.Absent, d.Vacated = here, false, false, false
	}
	id.Disks, id.Absent = disks, absent
	return changed
}

// reportMovedDisk logs that a disk of before is now at the path of to. The class is a setting of the path.
func reportMovedDisk(before []Disk, to Disk, disk string, event EventFunc) {
	i := slices.IndexFunc(before, func(d Disk) bool { return d.ID == disk })
	if i < 0 {
		return
	}
	level, text := "info", fmt.Sprintf("disk %s has moved from %s to %s", disk, before[i].Path, to.Path)
	if before[i].Class != to.Class {
		level, text = "warn", text+", which has another class in the settings"
	}
	event(level, text)
}

// ExcludeCopies removes the copies from found, and records them. It adds to copies those that were recorded earlier: a
// copy must not replace its original just because that is down now. It reports whether a record changed.
func (id *Identity) ExcludeCopies(found map[string]string, copies map[string]error) (changed bool) {
	disks := slices.Clone(id.Disks)
	for i := range disks {
		d, here := &disks[i], found[disks[i].Path]
		if here == "" {
			continue
		}
		if here == d.Copy && copies[d.Path] == nil {
			copies[d.Path] = fmt.Errorf("it is a copy of disk %s, which another node has served; to serve it in place "+
				"of the original, use 'eggs disk add NODE PATH'", here)
		}
		before := d.Copy
		if d.Copy = ""; copies[d.Path] != nil {
			d.Copy = here
			delete(found, d.Path)
		}
		changed = changed || d.Copy != before
	}
	id.Disks = disks
	return changed
}

// AbsentDisks returns the disks that this node served before and was not started with this time, while they belong to
// it.
func (id *Identity) AbsentDisks(me eggs.NodeID, served []*wire.DiskStatus, facts *wire.Facts) (all []*wire.DiskStatus) {
	for _, d := range id.Absent {
		n, err := eggs.ParseNodeID(d.ID)
		if err != nil || slices.ContainsFunc(served, func(s *wire.DiskStatus) bool { return s.Id == uint64(n) }) {
			continue
		}
		if f := clusterfacts.Disk(facts, uint64(n)); f == nil || f.Retired || f.Absent || f.Node != uint64(me) {
			continue
		}
		all = append(all, &wire.DiskStatus{
			Id: uint64(n), Path: d.Path, Class: uint32(d.Class), Node: uint64(me),
			Error: "not among the disks that the node was started with (--disk)",
		})
	}
	return all
}

// Refusal returns why the path of a disk must not be opened or formatted, or nil.
func (d Disk) Refusal(data string) error {
	switch {
	case d.ID != "":
		return nil
	case d.Vacated && !isEmptyDisk(d.Path, filepath.Join(data, "blocks")):
		return errors.New("the disk that was here is at another path now, and no empty disk is mounted here")
	case d.Copy != "" && !isEmptyDisk(d.Path, filepath.Join(data, "blocks")):
		return errors.New("a copy of another node's disk was here, and no empty disk is mounted in its place")
	case d.unmounted(data):
		return eggs.E("", eggs.NotExist,
			"nothing is mounted at "+d.MountPoint+": mount the new disk, or use another path")
	}
	return CheckDiskPath(data, d.Path)
}
