package raftshard

import (
	"cmp"
	"math"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// snapshotOf returns the snapshot edge that a current one becomes.
func snapshotOf(e *EdgeRecord, owned bool) *SnapshotRecord {
	s := &SnapshotRecord{Target: e.Target, Owned: owned, Size: e.Size, Origin: e.Origin, Anchor: e.Anchor}
	if owned {
		s.ObjectLock, s.Presences = e.ObjectLock, e.Presences
	}
	return s
}

// restored returns the edge with which the file of s, an edge of time t, gets the same name again. A link
// comes back as its frozen stub, which is an ordinary file.
func (a *apply) restored(p *dirEntry, s *SnapshotRecord, t int64) *EdgeRecord {
	e := &EdgeRecord{Target: s.Target, Size: s.Size, Restored: a.entry.Version >= wire.ChangeableVersion}
	e.Presences = storedPresences(a.snapshotPresences(p, s, t))
	if a.knowsVersions() {
		e.Origin, e.ObjectLock = cmp.Or(s.Origin, t), s.ObjectLock
	}
	return e
}

// disown notes that the file of a snapshot edge has a current edge again.
func (a *apply) disown(p *dirEntry, s *SnapshotRecord, t int64) {
	s.Owned, s.ObjectLock, s.Presences = false, nil, nil
	s.Thin, s.Interim, s.Intermediate = false, false, false
	key := snapshotKey(p.dir, p.hash, p.name, eggs.Time(t))
	a.tx.Set(key, encode(s))
	a.recountLater(key)
}

// find returns an edge as a snapshot edge, and also as the current one if it is that. It fails with Conflict if the
// edge is gone or has changed.
func (a *apply) find(p *dirEntry, ref *wire.EdgeRef) (*EdgeRecord, *SnapshotRecord, error) {
	current := a.edge(p)
	if current != nil && current.Time == ref.GetTime() && current.Target == ref.GetTarget() && ref.GetOwned() {
		return current, snapshotOf(current, true), a.checkUnlocked(p, current)
	}
	s, err := a.snapshotEdge(p, ref.GetTime(), ref.GetTarget(), ref.GetOwned())
	if err != nil {
		return nil, nil, p.fail(eggs.Conflict, "the version has changed")
	}
	return nil, s, nil
}

// addDeleteMarker adds a marker to the history of a name that is free.
func (a *apply) addDeleteMarker(v *wire.AddDeleteMarker) (*wire.Result, error) {
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return nil, err
	}
	if a.edge(&p) != nil {
		return nil, p.fail(eggs.Exist, "")
	}
	a.putSnapshot(&p, a.now, &SnapshotRecord{})
	a.changed(&p, a.now)
	return &wire.Result{Result: &wire.Result_Unlinked{Unlinked: &wire.Unlinked{Time: int64(a.now)}}}, nil
}

// deleteVersion removes an edge from the history of a name, and restores the version that is the latest then.
func (a *apply) deleteVersion(v *wire.DeleteVersion) (*wire.Result, error) {
	p, err := a.snapshotNameIn(v.Dir, v.Name, 0)
	if err != nil {
		return nil, err
	}
	if err := a.refuseAnchor(p.dir); err != nil {
		return nil, err
	}
	if eggs.InodeID(v.Edge.GetTarget()).IsDir() {
		return nil, p.fail(eggs.IsDir, "")
	}
	current, s, err := a.find(&p, v.Edge)
	if err == nil {
		err = a.checkLatest(&p, v)
	}
	if err != nil {
		return nil, err
	}
	lock := s.ObjectLock.lock()
	if v.BypassGovernance {
		lock = lock.Bypassed()
	}
	if err := a.checkLock(&p, lock, eggs.Permission); err != nil {
		return nil, err
	}
	if err := a.checkClearance(&p, s, v.Edge.GetTime(), v.Clearance); err != nil {
		return nil, err
	}
	if current != nil {
		a.unlinkName(&p, current, true, a.now)
		a.hide(&p, a.now)
	}
	a.hide(&p, eggs.Time(v.Edge.GetTime()))
	if v.Restore {
		return nil, a.restoreLatest(v, current)
	}
	return nil, nil
}

// checkLatest fails with Conflict if another request has changed which version is the latest after a deletion.
func (a *apply) checkLatest(p *dirEntry, v *wire.DeleteVersion) error {
	if v.Newest != 0 {
		newest := eggs.Time(a.edge(p).GetTime())
		if newest == 0 {
			_, newest = a.neighbour(p, math.MaxInt64, true)
		}
		if newest != eggs.Time(v.Newest) {
			return p.fail(eggs.Conflict, "the name has a newer version")
		}
	}
	if v.Latest == nil {
		return nil
	}
	_, s, err := a.find(p, v.Latest)
	if err == nil && s.Hidden {
		err = p.fail(eggs.Conflict, "the version has changed")
	}
	return err
}

// restoreLatest gives the name back to an earlier version. deleted is the current edge that has just ended, or nil.
func (a *apply) restoreLatest(v *wire.DeleteVersion, deleted *EdgeRecord) error {
	p, err := a.nameIn(v.Dir, v.Name)
	if err != nil {
		return err
	}
	s, err := a.snapshotEdge(&p, v.Latest.GetTime(), v.Latest.GetTarget(), true)
	if err != nil || a.edge(&p) != nil {
		return p.fail(eggs.Conflict, "the version to restore has changed")
	}
	if err := a.checkRestorable(&p, s, deleted); err != nil {
		return err
	}
	e := a.restored(&p, s, v.Latest.Time)
	if deleted == nil || e.Size > deleted.Size { // a quota does not prevent a deletion that frees space
		if err := p.checkQuota(edgeWeight(e), usage{}); err != nil {
			return err
		}
	}
	a.disown(&p, s, v.Latest.Time)
	a.now = a.tick()
	a.startEdge(&p, e, nil)
	return nil
}

// hide replaces a snapshot edge by a hidden marker. Such a marker is only kept where it ends the edge of a file or
// directory.
func (a *apply) hide(p *dirEntry, t eggs.Time) {
	if next, at := a.neighbour(p, t+1, false); next.isHiddenMarker() {
		a.dropSnapshot(p, at)
	}
	if before, _ := a.neighbour(p, t, true); before.GetTarget() == 0 {
		a.dropSnapshot(p, t)
	} else {
		a.uncountVersion(p, t)
		a.tx.Set(snapshotKey(p.dir, p.hash, p.name, t), encode(&SnapshotRecord{Hidden: true}))
	}
	a.rescan(p)
}

// rescan makes the collector look at a directory again.
func (a *apply) rescan(p *dirEntry) {
	p.rec.Left, p.rec.LeftDue, p.rec.LeftBasis = 0, 0, 0
	a.dirs.touch(a.tx, p.dir)
}

// endsLocked reports whether the snapshot edge at t ends one that has an object lock.
func (a *apply) endsLocked(p *dirEntry, t eggs.Time) bool {
	if !p.rec.ObjectLocks {
		return false
	}
	before, _ := a.neighbour(p, t, true)
	return before.GetObjectLock() != nil
}
