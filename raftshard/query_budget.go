package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// listNearLimit adds the directories of the index that a query may see. Those that are only near their quota don't
// count towards maxNearLimit, so however many there are, they hide no budget from the collector.
func (a *query) listNearLimit(v *wire.ListDirs, out *wire.Dirs) {
	var quotas wire.QuotaSummary
	seesAll := a.volume == 0 && len(v.GetVolumes()) == 0
	a.r.Scan([]byte{tableNearLimit}, []byte{tableNearLimit + 1}, false, func(k, _ []byte) bool {
		if !a.listsDir(v, u64(k[1:])) {
			return true
		}
		id, d, err := a.dir(u64(k[1:]))
		if err != nil {
			return true // Check reports it
		}
		if isNearRetainedLimit(id, d) && len(out.NearLimit) < maxNearLimit {
			at := dirAttr(a.r, id, d)
			at.Xattrs = nil
			out.NearLimit = append(out.NearLimit, at)
		}
		if used := total(d); seesAll && isNearQuota(id, d) {
			quotas.Add(1, &wire.QuotaUsage{
				Dir: uint64(id), Bytes: used.bytes, MaxBytes: d.MaxBytes, Files: used.names(), MaxFiles: d.MaxFiles,
			})
		}
		return true
	})
	if quotas.Count > 0 {
		out.NearQuota = &quotas
	}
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
