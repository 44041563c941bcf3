package fsck

import (
	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// A shard checks the volumes of the inodes that its own names own, and its totals of stored bytes (invariants 58 and
// 59). This file checks the other names, and the coordinator. Inodes in no volume cost no further records.

var (
	wrongVolume = &rule{
		58, "files and directories in another volume than their name", idAndVolumes,
		"%v is in %s, and has a name in %s",
		"confined keys reach it by its own volume, not by its path: replace it by a copy",
	}
	wrongParentVolume = &rule{
		58, "directories whose volume the coordinator has wrong", idAndVolumes,
		"directory %v is in %s; the coordinator has %s", "",
	}
)

func idAndVolumes(m mismatch) []any {
	return []any{eggs.InodeID(m.id), describeVolume(m.dir), describeVolume(m.second)}
}

func describeVolume(id uint64) string {
	if id == 0 {
		return "no volume"
	}
	return "volume " + eggs.InodeID(id).String()
}

// addVolumes adds a fact for each inode that is in a volume. volumes may be shorter than ids.
func (t *tree) addVolumes(fact uint64, ids, volumes []uint64) {
	for i, volume := range volumes[:min(len(volumes), len(ids))] {
		if volume != 0 {
			t.facts.Add(spill.Record{ids[i], fact, volume})
		}
	}
}

// takeVolumes takes the volumes of a shard's survey.
func (t *tree) takeVolumes(w *wire.Survey) {
	t.addVolumes(factVolume, w.VolumeDirs, w.Volumes)
	t.addVolumes(factVolume, w.Loose, w.LooseVolumes)
	t.addVolumes(factLinkVolume, w.LinkTargets, w.LinkVolumes)
}

// volumeFacts is what the groups say about the volume of an inode.
type volumeFacts struct {
	own, coordinator uint64
	names            int // in other shards, or to a directory
	namesInVolumes   int
}

// nameVolume returns the volume that the names of the inode must be in. ok is false if no survey has the inode.
func (n *inode) nameVolume() (volume uint64, ok bool) {
	if n.volume.own == n.id {
		return 0, true
	}
	return n.volume.own, n.there || n.loose
}

// takeVolume takes a fact about volumes. They come in the order of their constants.
func (n *inode) takeVolume(fact, volume uint64) {
	switch fact {
	case factVolume:
		n.volume.own = volume
	case factParentVolume:
		n.volume.coordinator = volume
	case factLinkVolume:
		n.volume.namesInVolumes++
		if want, ok := n.nameVolume(); ok && volume != want {
			n.report(wrongVolume, n.volume.own, volume)
		}
	}
}

// finishVolume checks the names that are in no volume, and the coordinator.
func (n *inode) finishVolume() {
	v := n.volume
	if want, _ := n.nameVolume(); want != 0 && v.namesInVolumes < v.names {
		n.report(wrongVolume, v.own, 0)
	}
	if n.known && n.owner != 0 && v.coordinator != v.own {
		n.report(wrongParentVolume, v.own, v.coordinator)
	}
}
