package health

import (
	"cmp"
	"slices"

	"eggsfs/internal/display"
	"eggsfs/wire"
)

// maxFullestStored directories are named, as many as volumes.
const maxFullestStored = 20

// FullestStored sorts directories by the used part of their limit stored, and returns the fullest.
func FullestStored(all []*wire.StoredUsage) []*wire.StoredUsage {
	fill := func(u *wire.StoredUsage) float64 { return float64(u.Stored) / float64(u.MaxStored) }
	slices.SortFunc(all, func(a, b *wire.StoredUsage) int {
		return cmp.Or(cmp.Compare(fill(b), fill(a)), cmp.Compare(a.Dir, b.Dir))
	})
	return all[:min(len(all), maxFullestStored)]
}

// NearStored counts the directories that are near their limit stored, and returns the fullest. Public names none.
func NearStored(nodes []*wire.NodeStatus) (count int, fullest []*wire.StoredUsage) {
	for _, n := range nodes {
		count += int(n.NearStored)
		fullest = append(fullest, n.FullestStored...)
	}
	return count, FullestStored(fullest)
}

// fullDirectories warns once of all directories near their limit stored. It names none, since a warning reaches the
// status page and notifications.
func (e *diagnosis) fullDirectories() {
	if n, _ := NearStored(e.Nodes); n > 0 {
		e.warn(ofCluster(CodeStoredNearLimit),
			"'eggs status' names them; raise it, or replace it with the policy history, which refuses no write",
			"the limit stored is at least 90 % used in "+display.Count(n, "directory"))
	}
}
