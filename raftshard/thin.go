package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/wire"
)

// markThin marks the snapshot edge of a version that a change has just replaced, if the change began from that version.
// Of such versions the collector keeps one a minute. One that was restored is not marked: its content has lost the
// snapshot that kept it. Neither is one with an object lock.
func (a *apply) markThin(p *dirEntry, old *EdgeRecord, follows uint64) {
	if a.entry.Version < wire.ChangeableVersion || old == nil || old.Target != follows ||
		old.Restored || old.ObjectLock != nil {
		return
	}
	s := snapshotOf(old, true)
	s.Thin = true
	a.tx.Set(snapshotKey(p.dir, p.hash, p.name, eggs.Time(old.Time)), encode(s))
}
