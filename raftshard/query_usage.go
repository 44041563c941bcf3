package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// listUsage lists the directories that have changed since they last reported their usage to their parent, and the
// links and retained bytes that are unreported.
func (a *query) listUsage(v *wire.ListUsage) error {
	out := &wire.ChangedDirs{}
	var ids []uint64
	ids, out.End = listIDs(a.r, tableUnreported, nil, v.GetAfter(), listLimit(v.GetLimit()))
	for _, id := range ids {
		if d, ok := load[DirectoryRecord](a.r, key1(tableDirectory, eggs.InodeID(id))); ok {
			out.Dirs = append(out.Dirs, &wire.ChangedDir{
				Id: id, Owner: d.Owner, Usage: total(d).wire(d.Changed),
			})
		}
	}
	out.Links = a.unreportedLinks(v.GetAfterStub(), listLimit(v.GetLimit()))
	out.Retained = loadRange[wire.RetainedSum](a.r,
		key1(tableUnreportedSum, v.GetAfterRetained()+1), []byte{tableUnreportedSum + 1}, listLimit(v.GetLimit()))
	out.Uncompared = loadRange[wire.VersionPair](a.r,
		key1(tableUncompared, v.GetAfterUncompared()+1), []byte{tableUncompared + 1}, listLimit(v.GetLimit()))
	if removed, _ := listIDs(a.r, tableUnforgotten, nil, 0, 1); len(removed) > 0 {
		out.Removed = removed[0]
	}
	_, scanning := a.r.Get([]byte{tableLinkScan})
	out.Scan = scanning || a.s.awaitsLinkScan()
	a.answer.Answer = &wire.ShardAnswer_ListUsage{ListUsage: out}
	return nil
}

// compareVersions answers how many bytes of some files of this shard are holes, or shared with their next versions.
func (a *query) compareVersions(v *wire.VersionPairs) error {
	record := func(id eggs.InodeID) *FileRecord {
		f, _ := load[FileRecord](a.r, key1(tableFile, id))
		return f
	}
	for _, p := range v.GetPairs() {
		p.Shared, _ = uncountedBytes(a.r, record, eggs.InodeID(p.File), eggs.InodeID(p.Next), true)
	}
	a.answer.Answer = &wire.ShardAnswer_CompareVersions{CompareVersions: v}
	return nil
}

// subdirectories lists the entries of directories, in the order of their hashes. It skips files, of which there may be
// millions, so an answer also ends after a number of rows.
func (a *query) subdirectories(v *wire.ReadDir) error {
	dir, d, err := a.dir(v.Dir)
	if err != nil {
		return err
	}
	out := &wire.Entries{Owner: d.Owner, End: true}
	p := &page{limit: listLimit(v.Limit)}
	left := d.Directories // then the rest are files
	if v.After < 1<<64-1 && left > 0 {
		a.r.Scan(key2(tableEdge, dir, v.After+1), after(key1(tableEdge, dir)), false, func(k, val []byte) bool {
			_, hash, name := splitNameKey(k)
			if p.full(hash) {
				out.End, out.Next = false, p.hash
				return false
			}
			var e EdgeRecord
			if e.UnmarshalVT(val) == nil && eggs.InodeID(e.Target).IsDir() {
				out.Entries = append(out.Entries, &wire.Entry{
					Name: string(name), Target: e.Target, Time: e.Time, Hash: hash,
				})
				p.add(string(name))
				left--
			}
			return left > 0
		})
	}
	a.answer.Answer = &wire.ShardAnswer_ReadDir{ReadDir: out}
	return nil
}
