package health

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// Directories returns the directories that the summaries of named snapshots, mirrors and limits name, each once.
func Directories(nodes []*wire.NodeStatus) (dirs []uint64) {
	snapshots, mirrors := Snapshots(nodes), Mirrors(nodes)
	for _, x := range slices.Concat(snapshots.GetNewest(), mirrors.GetOldestAbandoned()) {
		dirs = append(dirs, x.Root)
	}
	for _, x := range snapshots.GetFailing() {
		dirs = append(dirs, x.Root)
	}
	for _, x := range mirrors.GetMirrors() {
		dirs = append(dirs, x.Volume)
	}
	_, fullest := NearStored(nodes)
	for _, x := range fullest {
		dirs = append(dirs, x.Dir)
	}
	for _, x := range NearQuota(nodes).Fullest {
		dirs = append(dirs, x.Dir)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// DirectoryName returns a quoted path. A directory that is not in paths is named by its id, in the form that
// 'eggs snapshot' accepts.
func DirectoryName(paths map[uint64]string, id uint64) string {
	if path, ok := paths[id]; ok {
		return display.Quote(path)
	}
	return "/@" + eggs.InodeID(id).String()
}
