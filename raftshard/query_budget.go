package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// nearLimit returns the directories of the index that a query may see.
func (a *query) nearLimit(v *wire.ListDirs) (all []*wire.Attr) {
	ids, _ := a.dirIDs(tableNearLimit, &wire.ListDirs{Limit: maxNearLimit, Volumes: v.GetVolumes()})
	for _, id := range ids {
		if id, d, err := a.dir(id); err == nil {
			at := dirAttr(a.r, id, d)
			at.Xattrs = nil
			all = append(all, at)
		}
	}
	return all
}

// fillRetained completes the edges of a directory for a budget.
func (a *query) fillRetained(dir eggs.InodeID, edges []*wire.SnapshotEdge) {
	for _, e := range edges {
		if !e.Owned || e.Current {
			continue
		}
		s, _ := load[SnapshotRecord](a.r, snapshotKey(dir, eggs.NameHash(e.Name), e.Name, eggs.Time(e.Time)))
		e.Retained, e.Size = s.GetRetained(), s.GetSize()
		if !e.Thin { // no change follows an unfinished version
			f, _ := load[FileRecord](a.r, key1(tableFile, e.Target))
			e.Checkpoint = f.GetCheckpointOf() != 0
		}
	}
}
