package sim

import (
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/raftshard"
)

// checkFinalPlaces checks that each anchor knows where its links are once the reporters had time, and that each link
// counts with the size of its file (66).
func (w *World) checkFinalPlaces() {
	s := w.storedLinks()
	known := map[uint64]place{} // by stub
	for _, r := range s.shards {
		each(r, 'H', func(k, v []byte) {
			p := record[raftshard.PlaceRecord](v)
			known[u64(k[9:])] = place{eggs.InodeID(p.Dir), p.Name}
		})
		each(r, 'm', func(k, _ []byte) { w.fault(66, "link %x in %x is still unreported", k[1:9], k[9:]) })
	}
	for at, e := range s.edges {
		if size := s.anchors[e.Anchor].GetBytes(); e.Anchor != 0 && (known[e.Target] != at || e.Size != size) {
			w.fault(66, "link %v %q counts with %d bytes; its anchor has %d, and takes it for %v",
				at.dir, at.name, e.Size, size, known[e.Target])
		}
	}
}

// checkAnchorPolicy checks that a file with hard links retains as much as any of the directories of its names (44).
func (w *World) checkAnchorPolicy(c client.API, anchor eggs.InodeID, dirs []eggs.InodeID) {
	var want eggs.SnapshotPolicy
	slices.Sort(dirs)
	for _, dir := range dirs {
		p, err := c.Policies(w.ctx, dir)
		if err != nil {
			w.fault(44, "the policies of %v: %v", dir, err)
		}
		want.KeepFor = max(want.KeepFor, p.Snapshot.KeepFor)
		want.KeepVersions = max(want.KeepVersions, p.Snapshot.KeepVersions)
	}
	if got, err := c.Policies(w.ctx, anchor); err != nil || len(dirs) > 0 && got.Snapshot != want {
		w.fault(44, "for anchor %v holds %v, %v, and the directories of its links say %v",
			anchor, got.Snapshot, err, want)
	}
}
