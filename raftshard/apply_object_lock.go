package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// An object lock is part of the edge that owns a file (docs/adr/0046). A file is destroyed only after that edge is
// removed, and ownership leaves a name only by a rename, an Undelete or a JoinFile. Each of them checks the lock.

func (r *ObjectLockRecord) lock() eggs.ObjectLock {
	return eggs.ObjectLock{Until: eggs.Time(r.GetUntil()), Compliance: r.GetCompliance(), LegalHold: r.GetLegalHold()}
}

func (r *ObjectLockRecord) wire() *wire.ObjectLock { return wire.ObjectLockOf(r.lock()) }

// knowsVersions reports whether all replicas know the verbs and fields of S3 versions and object locks. It asks the
// state and not the entry: a new leader may still write entries of an older version when there are locks already.
func (a *apply) knowsVersions() bool { return a.version() >= wire.ObjectLockVersion }

// lockRecord returns the record of a lock that an edge of p is about to get, or nil for no lock.
func (a *apply) lockRecord(p *dirEntry, w *wire.ObjectLock) *ObjectLockRecord {
	if !a.knowsVersions() || w.AsObjectLock() == (eggs.ObjectLock{}) {
		return nil
	}
	p.rec.ObjectLocks = true
	return &ObjectLockRecord{Until: w.Until, Compliance: w.Compliance, LegalHold: w.LegalHold}
}

// checkRetention refuses a new retention period that has ended, as it has when the shard's time is ahead.
func (a *apply) checkRetention(p *dirEntry, w *wire.ObjectLock) error {
	if until := eggs.Time(w.GetUntil()); a.knowsVersions() && until != 0 && until <= a.now {
		return p.fail(eggs.Invalid, fmt.Sprintf("%s: the shard's time is %v", eggs.RetentionEnded, a.now))
	}
	return nil
}

// checkNewLock is checkRetention for a renamed edge. anchor is the edge's.
func (a *apply) checkNewLock(p *dirEntry, anchor uint64, w *wire.ObjectLock) error {
	if anchor != 0 && w.AsObjectLock() != (eggs.ObjectLock{}) {
		return p.fail(eggs.Unsupported, linkCannotBeLocked)
	}
	return a.checkRetention(p, w)
}

// checkLock fails with kind while a lock is in force.
func (a *apply) checkLock(p *dirEntry, l eggs.ObjectLock, kind eggs.Kind) error {
	if !l.Protects(a.now) {
		return nil
	}
	return p.fail(kind, fmt.Sprintf("the version is protected by %v", l))
}

// checkMovable fails if a file may not leave the name of its current edge.
func (a *apply) checkMovable(p *dirEntry, e *EdgeRecord) error {
	return a.checkLock(p, e.ObjectLock.lock(), eggs.Permission)
}

// setObjectLock replaces the lock of an edge.
func (a *apply) setObjectLock(v *wire.SetObjectLock) (*wire.Result, error) {
	p, err := a.snapshotNameIn(v.Dir, v.Name, 0)
	if err != nil {
		return nil, err
	}
	if !v.Edge.GetOwned() || eggs.InodeID(v.Edge.Target).Kind() != eggs.KindFile {
		return nil, p.fail(eggs.Invalid, "only a version that owns a file can be locked")
	}
	current, s, err := a.find(&p, v.Edge)
	if err != nil {
		return nil, err
	}
	switch {
	case current.GetAnchor() != 0 || p.dir.IsAnchor():
		return nil, p.fail(eggs.Unsupported, linkCannotBeLocked)
	case awaitsDrop(a.tx, s):
		return nil, a.checkRestorable(&p, s, nil)
	}
	old, lock := s.ObjectLock.lock(), v.Lock.AsObjectLock()
	if old != v.Old.AsObjectLock() {
		return nil, p.fail(eggs.Conflict, "the object lock has changed")
	}
	if err := a.checkRetention(&p, v.Lock); err != nil && lock.Until > old.Until {
		return nil, err
	}
	if v.Release {
		old.LegalHold = false
		old = old.Bypassed()
	}
	if lock.Weakens(old, a.now) {
		return nil, a.checkLock(&p, old, eggs.Permission)
	}
	if record := a.lockRecord(&p, v.Lock); current != nil {
		current.ObjectLock = record
		a.putEdge(&p, current, current)
	} else {
		s.ObjectLock = record
		s.Thin, s.Interim, s.Intermediate = false, false, false
		a.tx.Set(snapshotKey(p.dir, p.hash, p.name, eggs.Time(v.Edge.Time)), encode(s))
	}
	a.rescan(&p)
	return nil, nil
}
