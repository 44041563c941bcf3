package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// snapshotNameIn returns a name whose snapshot edges are to be changed, in a directory that may be removed. removedAt
// is when the directory was removed according to the caller, who selected the edges by that, or 0. It fails with
// Conflict if the directory has been resurrected since, or is being resurrected.
func (a *apply) snapshotNameIn(dir uint64, name string, removedAt int64) (dirEntry, error) {
	id, rec, err := a.dir(dir)
	if err != nil {
		return dirEntry{}, err
	}
	if err := eggs.CheckName(name); err != nil {
		return dirEntry{}, fail(eggs.KindOf(err), id, name, "")
	}
	if removedAt != 0 && (!removed(id, rec) || rec.Ctime != removedAt || rec.Locked != 0) {
		return dirEntry{}, fail(eggs.Conflict, id, name, "the directory came back")
	}
	return dirEntry{dir: id, rec: rec, name: name, hash: eggs.NameHash(name)}, nil
}

// snapshotEdge returns a snapshot edge if it has this target and owner.
func (a *apply) snapshotEdge(p *dirEntry, t int64, target uint64, owned bool) (*SnapshotRecord, error) {
	s, ok := load[SnapshotRecord](a.tx, snapshotKey(p.dir, p.hash, p.name, eggs.Time(t)))
	switch {
	case !ok:
		return nil, p.fail(eggs.NotExist, "no such past edge")
	case s.Target != target || s.Owned != owned:
		return nil, p.fail(eggs.Conflict, "the past edge is another")
	}
	return s, nil
}

// removeSnapshotEdge removes a snapshot edge. A file that it owned becomes transient.
func (a *apply) removeSnapshotEdge(v *wire.RemoveSnapshotEdge) (*wire.Result, error) {
	p, err := a.snapshotNameIn(v.Dir, v.Name, v.Removed)
	if err != nil {
		return nil, err
	}
	s, err := a.snapshotEdge(&p, v.Time, v.Target, v.Owned)
	if err == nil {
		err = a.checkRemoval(&p, s, v.Time, v.Clearance)
	}
	if err != nil {
		return nil, err
	}
	if v.Owned {
		target := eggs.InodeID(v.Target)
		if target.Shard() != a.m.shard {
			return nil, p.fail(eggs.CrossDir, "the file is another shard's")
		}
		a.makeOrphan(target, p.dir, p.name)
	}
	a.noteExpired(&p, eggs.Time(v.Time), s, v)
	a.forget(&p, eggs.Time(v.Time), s, v.LeaveMarker)
	return nil, nil
}

// checkRemoval fails with Conflict if an object lock protects a snapshot edge, or a named snapshot may retain it.
func (a *apply) checkRemoval(p *dirEntry, s *SnapshotRecord, t int64, c *wire.Clearance) error {
	if err := a.checkLock(p, s.ObjectLock.lock(), eggs.Conflict); err != nil {
		return err
	}
	return a.checkClearance(p, s, t, c)
}

// forget removes a snapshot edge. If that leaves two deletion markers in a row it removes the later one too, which has
// no meaning, unless it may be the latest delete marker of a locked version. The edge after one that stays for a
// lock or a named snapshot becomes a hidden marker, and with leaveMarker any edge after another version.
// With leaveMarker, an edge that owns its file first becomes an erased one.
func (a *apply) forget(p *dirEntry, t eggs.Time, s *SnapshotRecord, leaveMarker bool) {
	if leaveMarker && a.keepsErased() {
		if s.Owned {
			a.erase(p, t, s)
			return
		}
		before, _ := a.neighbour(p, t, true)
		leaveMarker = before.GetTarget() != 0 // otherwise deletion markers would pile up
	}
	if leaveMarker && a.knowsBudgets() || a.endsLocked(p, t) || a.endsPresent(p, t, s) {
		a.hide(p, t)
		return
	}
	a.dropSnapshot(p, t)
	if next, at := a.neighbour(p, t, false); next != nil && next.Target == 0 {
		if before, _ := a.neighbour(p, t, true); before != nil && before.Target == 0 &&
			(next.Hidden || !before.Hidden && !p.rec.ObjectLocks) {
			a.dropSnapshot(p, at)
		}
	}
	a.dirs.touch(a.tx, p.dir)
}

func (a *apply) dropSnapshot(p *dirEntry, t eggs.Time) {
	a.uncountVersion(p, t)
	a.tx.Delete(snapshotKey(p.dir, p.hash, p.name, t))
	p.rec.Snapshots--
	p.rec.LeftDue, p.rec.LeftBasis = 0, 0 // the edges that remain may be due now
	a.state.snapshots--
	a.pruneFormer(p)
}

// neighbour returns the snapshot edge of the name next to time t.
func (a *apply) neighbour(p *dirEntry, t eggs.Time, earlier bool) (s *SnapshotRecord, at eggs.Time) {
	if earlier {
		return a.gap.before(a.tx, p, t)
	}
	end := after(snapshotPrefix(p.dir, p.hash, p.name))
	s, at, _ = firstEdge(a.tx, snapshotKey(p.dir, p.hash, p.name, t), end, false)
	return s, at
}

// makeOrphan makes a linked file transient and lets it expire at once, or makes it nameless while others refer to its
// spans. It does nothing if the file is gone or transient already.
func (a *apply) makeOrphan(id, dir eggs.InodeID, name string) {
	f := a.files.getInAnyVolume(a.tx, id)
	if f == nil {
		return
	}
	if f.isStub() { // its link is listed as ended, and only DropLink changes the count
		f.Stub.Orphaned = true
		a.files.touch(a.tx, id)
		return
	}
	a.uncountFrozen(f)
	f.Linking = false
	if a.dropExtents(id, f); f.References > 0 {
		f.Nameless = true
		a.files.touch(a.tx, id)
		return
	}
	if len(f.Symlink) > 0 {
		f.Size = 0 // a target is not a span
	}
	a.files.put(a.tx, id, nil)
	a.recountRisks(id)
	a.transient.add(id, &TransientRecord{
		File: f, Deadline: int64(a.now), Dir: uint64(dir), Name: name,
	})
}

// expired returns a transient file past its deadline.
func (a *apply) expired(file uint64) (eggs.InodeID, *TransientRecord, error) {
	id := eggs.InodeID(file)
	t, err := a.unfinished(id)
	if err != nil {
		return id, nil, err
	}
	if !t.isExpired(a.now) {
		return id, nil, fail(eggs.Conflict, id, "", "the file is under construction")
	}
	return id, t, nil
}

// condemnSpan starts the removal of the last span, or returns its erase certificates again.
func (a *apply) condemnSpan(v *wire.CondemnSpan) (*wire.Result, error) {
	id, t, err := a.collectable(v.File)
	if err != nil {
		return nil, err
	}
	c := &wire.SpanCondemned{None: t.GetFile().GetSpans() == 0, Offset: t.GetFile().GetLast()}
	res := &wire.Result{Result: &wire.Result_SpanCondemned{SpanCondemned: c}}
	if c.None {
		return res, nil
	}
	s, ok := spanRecord(a.tx, id, t.File.Last)
	if !ok {
		return nil, fail(eggs.Corrupt, id, "", "the last span is missing")
	}
	if len(s.locations) == 0 {
		a.dropLast(id, t, s)
		return res, nil
	}
	if a.abandon(id, t, s) {
		return res, nil
	}
	if wire.SpanState(t.State) == wire.SpanState_DIRTY {
		a.tx.Delete(key1(tableUncertified, s.lowest()))
	}
	t.State = uint32(wire.SpanState_CONDEMNED)
	a.transient.touch(a.tx, id)
	mark := a.mark()
	for _, l := range s.locations {
		for _, b := range l.Blocks {
			c.Erase = append(c.Erase, &wire.Certificate{
				Disk: b.Disk, Block: b.Id, Size: blockSize(l), Mark: mark,
			})
		}
	}
	return res, nil
}

// removeSpan ends the removal of a CONDEMNED span whose blocks are erased.
func (a *apply) removeSpan(v *wire.RemoveSpan) (*wire.Result, error) {
	id, t, err := a.expired(v.File)
	if err != nil {
		return nil, err
	}
	if t.File.Spans == 0 || v.Offset != t.File.Last ||
		wire.SpanState(t.State) != wire.SpanState_CONDEMNED {
		return nil, fail(eggs.Conflict, id, "", "not the condemned span")
	}
	s, ok := spanRecord(a.tx, id, t.File.Last)
	if !ok {
		return nil, fail(eggs.Corrupt, id, "", "the last span is missing")
	}
	if err := proves(id, s.blocks(), v.Proofs); err != nil {
		return nil, err
	}
	if a.listed(a.entry.Unproven) {
		return nil, fail(eggs.Permission, id, "", "wrong proof")
	}
	if v.DeferUnproven && a.version() >= wire.AbsentDiskVersion {
		a.deferErases(s, v.Proofs)
	}
	a.dropLast(id, t, s)
	return nil, nil
}

// removeFile deletes an expired transient file without spans.
func (a *apply) removeFile(v *wire.RemoveFile) (*wire.Result, error) {
	id, t, err := a.collectable(v.File)
	if t == nil {
		return nil, err
	}
	if t.File.Spans != 0 {
		return nil, fail(eggs.Conflict, id, "", "the file has spans")
	}
	a.transient.put(a.tx, id, nil)
	return nil, nil
}

// removeDirectory deletes a removed directory without edges.
func (a *apply) removeDirectory(v *wire.RemoveDirectory) (*wire.Result, error) {
	id, d, err := a.removedDir(v.Dir)
	if err != nil {
		return nil, err
	}
	if a.hasKeys(tableEdge, id) || a.hasKeys(tableSnapshot, id) {
		return nil, fail(eggs.NotEmpty, id, "", "")
	}
	if id.IsAnchor() && a.hasKeys(tableRegistration, id) {
		return nil, fail(eggs.NotEmpty, id, "", "the deleted file is still locked")
	}
	if !a.clears(v.Clearance, a.epochs.directoryPresences(a.tx, id, d)) {
		return nil, fail(eggs.Conflict, id, "", mayBeRetained)
	}
	a.deleteDirectory(id)
	return nil, nil
}

// releaseDirectory marks a removed directory as one that is not kept for the number of its versions any more.
func (a *apply) releaseDirectory(v *wire.ReleaseDirectory) (*wire.Result, error) {
	id, d, err := a.dir(v.Dir)
	if err == nil && removed(id, d) && d.LastOwner == v.Owner && d.LastTime == v.Time {
		d.Released, d.Left = true, 0
		a.dirs.touch(a.tx, id)
	}
	if eggs.KindOf(err) == eggs.NotExist {
		err = nil
	}
	return nil, err
}

// leaveDirectory notes until when the collector has nothing to do for a directory's snapshot edges.
func (a *apply) leaveDirectory(v *wire.LeaveDirectory) (*wire.Result, error) {
	id, d, err := a.dir(v.Dir)
	if err == nil && dirDue(id, d) && d.visibleCtime() == v.Ctime && v.Until > 0 {
		d.Left = v.Until
		if a.version() >= wire.LargeClusterVersion {
			d.LeftDue, d.LeftBasis = v.Due, v.Basis
		}
		a.dirs.touch(a.tx, id)
	}
	if eggs.KindOf(err) == eggs.NotExist {
		err = nil
	}
	return nil, err
}

// hasKeys reports whether a table has a key of the directory.
func (a *apply) hasKeys(table byte, dir eggs.InodeID) bool { return hasKeys(a.tx, table, dir) }

func hasKeys(r statestore.Reader, table byte, dir eggs.InodeID) (found bool) {
	prefix := key1(table, dir)
	r.Scan(prefix, after(prefix), false, func(_, _ []byte) bool {
		found = true
		return false
	})
	return found
}
