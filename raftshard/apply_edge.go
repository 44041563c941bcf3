package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/share"
	"eggsfs/wire"
)

// edge returns the current edge of a name, or nil.
func (a *apply) edge(p *dirEntry) *EdgeRecord {
	e, _ := load[EdgeRecord](a.tx, nameKey(tableEdge, p.dir, p.hash, p.name))
	return e
}

// moved returns an edge that gives the target of a current edge another name.
func (a *apply) moved(p *dirEntry, e *EdgeRecord) *EdgeRecord {
	return &EdgeRecord{
		Target: e.Target, Size: e.Size, Anchor: e.Anchor, Moves: a.nextMoves(e),
		Presences: storedPresences(a.handedOver(p, e)),
	}
}

// checkUnlocked fails with Locked when another transaction has locked the edge.
func (a *apply) checkUnlocked(p *dirEntry, e *EdgeRecord) error {
	if e.Locked != 0 && e.Locked != a.req.Fence.GetTransaction() {
		return p.fail(eggs.Locked, "")
	}
	return nil
}

// putEdge makes or changes the current edge, which was old, or nil.
func (a *apply) putEdge(p *dirEntry, e, old *EdgeRecord) {
	a.tx.Set(nameKey(tableEdge, p.dir, p.hash, p.name), encode(e))
	a.orderEdge(p, e, old)
	if e.Anchor != 0 && e.Target != old.GetTarget() {
		a.noteNewPlace(p, e)
	}
	if old == nil {
		p.rec.Entries++
		a.state.edges++
	}
}

// changed sets the times of a directory whose edges changed.
func (a *apply) changed(p *dirEntry, t eggs.Time) {
	p.rec.entriesChanged(t, p.reported)
	a.dirs.touch(a.tx, p.dir)
}

// archive makes a snapshot edge of the current one. The caller removes or overwrites the current one.
func (a *apply) archive(p *dirEntry, e *EdgeRecord, owned bool) {
	s := snapshotOf(e, owned)
	s.Actor = a.actor()
	a.putSnapshot(p, eggs.Time(e.Time), s)
	if owned && e.Anchor != 0 {
		a.noteEndedLink(p, e)
	}
}

// archiveRenamed is archive for an edge whose target gets another name in the same directory.
func (a *apply) archiveRenamed(p *dirEntry, e *EdgeRecord, to string) {
	s := snapshotOf(e, false)
	s.Actor = a.actor()
	if a.version() >= wire.AccessChangeVersion {
		s.RenamedTo = to
	}
	a.putSnapshot(p, eggs.Time(e.Time), s)
}

func (a *apply) putSnapshot(p *dirEntry, t eggs.Time, s *SnapshotRecord) {
	key := snapshotKey(p.dir, p.hash, p.name, t)
	a.tx.Set(key, encode(s))
	a.gap.added(key)
	if s.Owned {
		a.recountLater(key)
	}
	p.rec.Snapshots++
	p.rec.Left = 0
	a.state.snapshots++
}

// unlinkName removes the current edge, and leaves a snapshot edge and a deletion marker at t.
func (a *apply) unlinkName(p *dirEntry, e *EdgeRecord, owned bool, t eggs.Time) {
	a.archive(p, e, owned)
	a.endName(p, e, t)
}

// endName removes the current edge, which the caller has archived, and leaves a deletion marker at t.
func (a *apply) endName(p *dirEntry, e *EdgeRecord, t eggs.Time) {
	a.tx.Delete(nameKey(tableEdge, p.dir, p.hash, p.name))
	a.orderEdge(p, nil, e)
	a.removeEdgeUsage(p, e)
	p.rec.Entries--
	if p.rec.Entries == 0 {
		p.rec.Ordered = 0 // until somebody asks for the order of many names again
	}
	a.state.edges--
	a.putSnapshot(p, t, &SnapshotRecord{})
	a.changed(p, t)
}

// linkName makes e the current edge of a name, from a.now on. It archives the edge of a file that has the name as
// owned, and returns that file. The name must not be a directory's, see replaceDirectory.
func (a *apply) linkName(p *dirEntry, e, old *EdgeRecord) (replaced uint64) {
	if old != nil {
		a.archive(p, old, true)
		replaced = old.Target
	}
	a.startEdge(p, e, old)
	return replaced
}

// startEdge makes e the current edge, from a.now on. The caller has archived old, the one that it replaces.
func (a *apply) startEdge(p *dirEntry, e, old *EdgeRecord) {
	if old != nil {
		a.removeEdgeUsage(p, old)
	}
	if e.Restored {
		a.forgetSuccessor(eggs.InodeID(e.Target))
	}
	e.Time = int64(a.now)
	a.putEdge(p, e, old)
	a.addEdgeUsage(p, e)
	a.changed(p, a.now)
}

// unlink makes a snapshot edge of the current edge of a file, a symlink, or an empty directory of this shard.
func (a *apply) unlink(v *wire.Unlink) (*wire.Result, error) {
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	e := a.edge(&p)
	if e == nil {
		return nil, p.fail(eggs.NotExist, "")
	}
	if err := a.checkUnlocked(&p, e); err != nil {
		return nil, err
	}
	isDir := eggs.InodeID(e.Target).IsDir()
	switch {
	case v.Target != 0 && v.Target != e.Target:
		return nil, p.fail(eggs.Conflict, "the name is another inode's now")
	case v.Directory && a.version() >= wire.ShardRmdirVersion:
		if err := a.rmdir(v, e); err != nil {
			return nil, err
		}
	case isDir:
		return nil, p.fail(eggs.IsDir, "")
	}
	p.reported = reportedDirTime(a, v.DirTime)
	a.unlinkName(&p, e, !isDir, a.now)
	return &wire.Result{Result: &wire.Result_Unlinked{
		Unlinked: &wire.Unlinked{Target: e.Target, Time: int64(a.now)},
	}}, nil
}

// rename moves a name within its directory.
func (a *apply) rename(v *wire.Rename) (*wire.Result, error) {
	from, err := a.nameIn(v.Dir, v.From)
	if err != nil {
		return nil, err
	}
	to, err := a.nameIn(v.Dir, v.To)
	if err != nil {
		return nil, err
	}
	src := a.edge(&from)
	if src == nil {
		return nil, from.fail(eggs.NotExist, "")
	}
	if err := a.checkUnlocked(&from, src); err != nil {
		return nil, err
	}
	if v.Target != 0 && v.Target != src.Target {
		return nil, from.fail(eggs.Conflict, "the name is another inode's now")
	}
	if err := a.checkMovable(&from, src); err != nil && v.From != v.To {
		return nil, err
	}
	if v.Exchange {
		return a.exchange(&from, &to, src)
	}
	if v.From == v.To {
		if v.NoReplace {
			return nil, to.fail(eggs.Exist, "")
		}
		return nil, nil
	}
	dst := a.edge(&to)
	// A name that is only assumed to be free passes reservations.
	absent := v.NoReplace && (dst != nil || !v.AssumesFree || !registrar{a}.known())
	if err := a.mayReplace(&to, dst, eggs.InodeID(src.Target), absent); err != nil {
		return nil, err
	}
	if err := a.checkReplaced(&to, dst, v.Replaces); err != nil {
		return nil, err
	}
	if err := a.checkNewLock(&to, src.Anchor, v.ObjectLock); err != nil {
		return nil, err
	}
	// The new name begins a nanosecond before the old one ends, so that a snapshot view always has one of them.
	made := a.moved(&from, src)
	if eggs.InodeID(src.Target).Kind() == eggs.KindFile {
		made.ObjectLock = a.lockRecord(&to, v.ObjectLock)
	}
	to.reported = reportedDirTime(a, v.DirTime)
	from.reported = to.reported
	a.linkName(&to, made, dst)
	if dst == nil && a.countsRetained() && src.Size >= share.MinVersion { // perhaps a copy of the deleted version
		a.recountBefore(to.dir, to.name, a.now)
	}
	a.archiveRenamed(&from, src, to.name)
	a.endName(&from, src, a.tick())
	return a.renamed(to.reported, src), nil
}

// exchange gives each of two names the target of the other. Both edges begin at the same time, so that every snapshot
// view has each target once.
func (a *apply) exchange(from, to *dirEntry, src *EdgeRecord) (*wire.Result, error) {
	dst := a.edge(to)
	if dst == nil {
		return nil, to.fail(eggs.NotExist, "")
	}
	if err := a.checkUnlocked(to, dst); err != nil || from.name == to.name {
		return nil, err
	}
	if err := a.checkMovable(to, dst); err != nil {
		return nil, err
	}
	a.archiveRenamed(from, src, to.name)
	a.archiveRenamed(to, dst, from.name)
	atFrom, atTo := a.moved(to, dst), a.moved(from, src)
	atFrom.Time, atTo.Time = int64(a.now), int64(a.now)
	a.putEdge(from, atFrom, src)
	a.putEdge(to, atTo, dst)
	a.changed(from, a.now)
	return a.renamed(0, src, dst), nil
}

// mayReplace fails unless target may get the name, whose current edge is dst. absent asks for a name that is free.
func (a *apply) mayReplace(p *dirEntry, dst *EdgeRecord, target eggs.InodeID, absent bool) error {
	if dst == nil {
		if !absent {
			return nil
		}
		if err := a.checkReservation(p); err != nil {
			return err
		}
		return registrar{a}.checkExclusive(p, a.req.Client)
	}
	if err := a.checkUnlocked(p, dst); err != nil {
		return err
	}
	there := eggs.InodeID(dst.Target)
	switch {
	case absent:
		return p.fail(eggs.Exist, "")
	case target.IsDir() && there.IsDir():
		return p.fail(eggs.Exist, "a directory replaces nothing")
	case target.IsDir():
		return p.fail(eggs.NotDir, "a directory replaces nothing")
	case there.IsDir():
		return p.fail(eggs.IsDir, "")
	}
	return nil
}

// symlink makes a symlink and its edge.
func (a *apply) symlink(v *wire.Symlink) (*wire.Result, error) {
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	if err := checkSymlink(v.Target); err != nil {
		return nil, err
	}
	if err := a.mayReplace(&p, a.edge(&p), 0, true); err != nil {
		return nil, err
	}
	size := uint64(len(v.Target))
	if err := p.checkQuota(usage{files: 1, bytes: size}, usage{}); err != nil {
		return nil, err
	}
	id := a.nextID(eggs.KindSymlink)
	mtime := v.Mtime
	if mtime == 0 {
		mtime = int64(a.now)
	}
	a.files.add(id, &FileRecord{
		Size: size, Mode: 0o777, Uid: v.Uid, Gid: v.Gid,
		Mtime: mtime, Atime: mtime, Ctime: int64(a.now), Symlink: v.Target, Volume: p.rec.Volume,
		FirstDir: a.firstDir(v.Dir),
	})
	a.linkName(&p, &EdgeRecord{Target: uint64(id), Size: size}, nil)
	a.endReservation(&p)
	return &wire.Result{Result: &wire.Result_SymlinkMade{
		SymlinkMade: &wire.SymlinkMade{Id: uint64(id), Time: int64(a.now)},
	}}, nil
}

// undelete gives the file of an owned snapshot edge a name again. The snapshot edge stays, but the new one owns the
// file. So a collector that was about to remove the snapshot edge as owned is refused.
func (a *apply) undelete(v *wire.Undelete) (*wire.Result, error) {
	from, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	to, err := a.nameIn(v.Dir, v.To)
	if err != nil {
		return nil, err
	}
	snapshot, err := a.snapshotEdge(&from, v.Time, v.Target, true)
	if err != nil {
		return nil, err
	}
	old := a.edge(&to)
	if err := a.mayReplace(&to, old, eggs.InodeID(v.Target), !v.Replace); err != nil {
		return nil, err
	}
	if err := a.checkRestorable(&to, snapshot, old); err != nil {
		return nil, err
	}
	e := a.restored(&from, snapshot, v.Time)
	if v.To != v.Name {
		if err := a.checkMovable(&from, e); err != nil {
			return nil, err
		}
		e.Origin, e.ObjectLock = 0, nil
	}
	if err := to.checkQuota(edgeWeight(e), edgeWeight(old)); err != nil {
		return nil, err
	}
	a.disown(&from, snapshot, v.Time)
	replaced := a.linkName(&to, e, old)
	a.endReservation(&to)
	return &wire.Result{Result: &wire.Result_Linked{
		Linked: &wire.Linked{Time: int64(a.now), Replaced: replaced},
	}}, nil
}

// endReservation ends this session's reservation of a name that it has linked now.
func (a *apply) endReservation(p *dirEntry) {
	if _, mine := a.reservation(p); mine {
		a.dropReservation(p)
	}
}
