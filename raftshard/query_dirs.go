package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// listDirs lists directories, or those with work for the collector.
func (a *query) listDirs(v *wire.ListDirs) error {
	out := &wire.Dirs{}
	switch {
	case v.GetLeftBefore() != 0:
		out = a.leftDirs(v)
	case v.GetDue():
		out.Ids, out.End = a.dirIDs(tableDirDue, v)
		if v.GetAfter() == 0 {
			a.listNearLimit(v, out)
		}
	default:
		out.Ids, out.End = a.dirIDs(tableDirectory, v)
	}
	for _, id := range out.Ids {
		if !v.GetDue() {
			break
		}
		if id, d, err := a.dir(id); err == nil && removed(id, d) && d.Snapshots == 0 && d.Locked == 0 {
			at := dirAttr(a.r, id, d)
			out.Empty = append(out.Empty, &wire.Attr{
				Id: at.Id, Ctime: at.Ctime, LastOwner: at.LastOwner, Released: at.Released, Policies: at.Policies,
				Presences: a.epochs().directoryPresences(a.r, id, d),
			})
		}
	}
	a.answer.Answer = &wire.ShardAnswer_ListDirs{ListDirs: out}
	return nil
}

// leftDirs lists directories in which the collector had nothing to do before a time that has come. Those of one time
// are in one answer.
func (a *query) leftDirs(v *wire.ListDirs) *wire.Dirs {
	out := &wire.Dirs{End: true, Next: v.GetAfter()}
	limit, before := listLimit(v.GetLimit()), max(v.GetLeftBefore(), int64(a.now)) // as in listTransient
	a.r.Scan(key1(tableDirLeft, v.GetAfter()+1), key1(tableDirLeft, before), false,
		func(k, _ []byte) bool {
			if !a.listsDir(v, u64(k[9:])) {
				return true
			}
			left := u64(k[1:])
			if len(out.Ids) >= limit && left != out.Next {
				out.End = false
				return false
			}
			out.Ids, out.Next = append(out.Ids, u64(k[9:])), left
			return true
		})
	return out
}

// dirIDs lists the directories of a table whose keys are their ids.
func (a *query) dirIDs(table byte, v *wire.ListDirs) (ids []uint64, end bool) {
	end = true
	a.r.Scan(key1(table, v.GetAfter()+1), []byte{table + 1}, false, func(k, _ []byte) bool {
		if id := u64(k[1:]); a.listsDir(v, id) {
			if end = len(ids) < listLimit(v.GetLimit()); end {
				ids = append(ids, id)
			}
		}
		return end
	})
	return ids, end
}

// listsDir reports whether a directory is in a volume that the query selects and may see.
func (a *query) listsDir(v *wire.ListDirs, id uint64) bool {
	if a.volume == 0 && len(v.GetVolumes()) == 0 {
		return true
	}
	volume, _ := volumeOf(a.r, eggs.InodeID(id))
	return a.sees(volume) && (len(v.GetVolumes()) == 0 || slices.Contains(v.Volumes, volume))
}
